package publisher

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestEvidenceCoversWhatWasAskedFor(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	first, second := w.Release(t, 1), w.Release(t, 2)
	report, err := evidence.Verify(second.Bundle(t), evidence.Trust{Policy: w.Envelope})
	testkit.Check(t, err)
	other := attest.SHA256([]byte("other"))
	for name, test := range map[string]struct {
		target  query.Target
		attempt int
		covered bool
	}{
		"the release":                {query.Target{Digest: second.ID}, 2, true},
		"an artifact":                {query.Target{Digest: second.Artifacts[1].SHA256}, 2, true},
		"the request submitted":      {query.Target{Digest: first.ID, Request: second.Request.Digest()}, 2, true},
		"another request":            {query.Target{Digest: second.ID, Request: other}, 2, false},
		"an earlier attempt":         {query.Target{Digest: first.ID}, 2, true},
		"another as a first attempt": {query.Target{Digest: other}, 1, false},
	} {
		err := checkTarget(report, test.target, &bus.ReleaseStatus{Release: second.ID, Attempt: test.attempt})
		if test.covered && err != nil || !test.covered && !errors.Is(err, evidence.ErrNotVerified) {
			t.Errorf("%s: got %v, want covered %v", name, err, test.covered)
		}
	}
}

// The coordinator calls a release signed and gives the evidence from before.
func TestWaitTakesNoEvidenceWithoutSignatures(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	second := w.Release(t, 2)
	for what, b := range map[string]*evidence.Bundle{"signed": second.Bundle(t), "unsigned": second.UnsignedBundle(t)} {
		report, err := evidence.Verify(b, evidence.Trust{Policy: w.Envelope})
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if err := checkAllSigned(report, b); (err == nil) != (what == "signed") || err != nil && !errors.Is(err, evidence.ErrNotVerified) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestWaitTakesNoFileThatSaysItIsSomethingElse(t *testing.T) {
	t.Parallel()
	dir, archive := t.TempDir(), apttest.New(t, "trixie")
	r := evidencetest.New(t, evidencetest.Options{Artifacts: 2, Artifact: func(i int) []byte {
		source := []string{evidencetest.Source, "sesame"}[i]
		_, deb := archive.Add(t, apttest.Package{Name: fmt.Sprintf("hello-%04d", i), Version: evidencetest.Version, Source: source})
		return deb
	}}).Release(t, 1)
	for i, a := range r.Artifacts {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, a.Name), r.Files[i], 0o644))
	}
	report, err := evidence.Verify(r.Bundle(t), evidence.Trust{Policy: r.World.Envelope})
	testkit.Check(t, err)
	for i, covered := range []bool{true, false} {
		err := checkTarget(report, query.Target{File: filepath.Join(dir, r.Artifacts[i].Name)}, &bus.ReleaseStatus{Release: r.ID})
		if covered && err != nil || !covered && !errors.Is(err, evidence.ErrNotVerified) {
			t.Errorf("%s: got %v, want covered %v", r.Artifacts[i].Name, err, covered)
		}
	}
}
