package signer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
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

// servedList is a coordinator that has one file.
type servedList struct {
	Files // nil, because nobody asks for votes

	content []byte
	err     error // if set, every download fails with it
}

func (s *servedList) Piece(_ context.Context, p bus.PieceOf) ([]byte, error) {
	rest := s.content[p.Number*bus.MaxPiece:]
	return bytes.Clone(rest[:min(len(rest), bus.MaxPiece)]), s.err
}

// openLongList verifies a list that is too long to be kept whole. Each piece has other content.
func openLongList(t *testing.T) (*servedList, *listReader) {
	t.Helper()
	served := &servedList{content: make([]byte, maxKeptBytes+2*bus.MaxPiece)}
	for i := 0; i < len(served.content); i += bus.MaxPiece {
		served.content[i] = byte(i / bus.MaxPiece)
	}
	list, err := downloadList(t.Context(), served, repoindex.File{SHA256: attest.SHA256(served.content), Size: int64(len(served.content))})
	testkit.Check(t, err)
	return served, list
}

func TestALongListIsReadWholeWithBoundedMemory(t *testing.T) {
	served, list := openLongList(t)
	kept := 0
	for _, piece := range list.pieces {
		kept += len(piece.data)
	}
	if kept > maxKeptBytes {
		t.Errorf("%d bytes are kept, want at most %d", kept, maxKeptBytes)
	}
	if !bytes.Equal(testkit.Must(io.ReadAll(list)), served.content) {
		t.Error("the reader returns other bytes than the list has")
	}
}

func TestAPieceThatChangesAfterTheComparisonIsNotPassedOn(t *testing.T) {
	const planted = 0xff
	served, list := openLongList(t)
	served.content[len(served.content)-1] = planted
	got, err := io.ReadAll(list)
	if !errors.Is(err, errOtherList) {
		t.Errorf("got %v, want %v", err, errOtherList)
	}
	if bytes.IndexByte(got, planted) >= 0 {
		t.Error("the reader passed the changed piece on")
	}
}

func TestAFailedSecondDownloadOfAPieceCanBeRetried(t *testing.T) {
	served, list := openLongList(t)
	served.err = bus.Errorf(bus.KindUnavailable, "gone")
	_, err := io.ReadAll(list)
	if kind := busError(refuseIndex(err)).Kind; kind != bus.KindUnavailable {
		t.Errorf("the refusal is of kind %q, want %q", kind, bus.KindUnavailable)
	}
}
