package signer

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Whoever requests indexes says how long they are.
func TestLargeListingsAreNotAllRemembered(t *testing.T) {
	t.Parallel()
	packages := make([]evidencetest.Package, maxPackages/3+1)
	for i := range packages {
		packages[i] = evidencetest.Package{Name: fmt.Sprint("p", i), Version: "1", Content: fmt.Sprint(i)}
	}
	text, list := evidencetest.Repository(evidencetest.Opened, packages...)
	release, err := repoindex.ParseRelease([]byte(text))
	testkit.Check(t, err)
	long, err := coverage.ReadApt(release, func(repoindex.File) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(list)), nil }, nil)
	testkit.Check(t, err)
	for _, tt := range []struct {
		listing *coverage.Listing
		content []byte
		kept    int
	}{{&coverage.Listing{}, nil, maxListings}, {long, nil, 2}, {&coverage.Listing{}, make([]byte, maxContent/3+1), 2}} {
		var l listingCache
		for i := range byte(10) {
			l.put(listingKey{file: attest.IndexFile{Size: int64(i)}}, &repository{listing: tt.listing, index: &indexfile.Index{Content: tt.content}})
		}
		if len(l.known) != tt.kept || l.get(listingKey{file: attest.IndexFile{Size: 9}}) == nil || l.get(listingKey{file: attest.IndexFile{Size: 8}}) == nil {
			t.Errorf("%d listings of %d packages are remembered, want the newest %d", len(l.known), tt.listing.Len(), tt.kept)
		}
	}
}
