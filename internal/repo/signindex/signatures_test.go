package signindex

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestEvidenceForAnotherFormatGivesNoSignatures(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt})
	signed := w.NewIndex().Sign(t)
	data, err := signed.Bundle(t).Encode()
	testkit.Check(t, err)
	for _, format := range indexformat.All() {
		q := &Request{
			Client: &publisher.Client{Trust: evidence.Trust{Policy: w.Envelope}}, IndexName: NameOf(signed.Request),
			index: &Index{Path: "Release", Format: format, Parsed: &indexfile.Index{Content: signed.Content}},
		}
		var want error
		if format.Name != policy.IndexApt {
			want = evidence.ErrNotVerified
		}
		if _, _, err := q.verify(data); !errors.Is(err, want) {
			t.Errorf("as an index for %s: got %v, want %v", format.Name, err, want)
		}
	}
}

func TestAFilesDatabaseOfAnotherFormatIsUnreadable(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "core.db"), databaseFor(t, "any"))
	write(t, filepath.Join(dir, "core.files"), []byte("Suite: stable\nDate: Fri, 02 Jan 2026 03:04:05 UTC\n"))
	x, err := Read(filepath.Join(dir, "core.db"))
	testkit.Check(t, err)
	if files, err := x.readFilesDatabase(); err != nil || files.index != nil || !strings.Contains(fmt.Sprint(files.unreadable), "not a database") {
		t.Errorf("got %+v, %v", files, err)
	}
}
