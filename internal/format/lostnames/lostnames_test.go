package lostnames_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func namesIn(t *testing.T, w *evidencetest.World, bundle interface{ Encode() ([]byte, error) }) ([]lostnames.Name, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "x.evidence.json")
	testkit.Check(t, os.WriteFile(file, testkit.Must(bundle.Encode()), 0o600))
	return lostnames.InEvidence(file, []*policy.Version{w.Version})
}

func TestTheNamesOfEachRestoreStayTaken(t *testing.T) {
	t.Parallel()
	w, state := evidencetest.New(t, evidencetest.Options{Approvals: true}), t.TempDir()
	release, tag := w.Release(t, 1), w.NewApprovedTag().Sign(t)
	testkit.Check(t, lostnames.Add(state, testkit.Must(namesIn(t, w, release.Bundle(t)))))
	testkit.Check(t, lostnames.Add(state, testkit.Must(namesIn(t, w, tag.Bundle(t)))))
	lost, log := testkit.Must(lostnames.Read(state)), translog.NewFollower(nil)
	file, moved := release.Artifacts[0], w.NewApprovedTag()
	moved.SetTag(strings.Repeat("b2", 20))
	for name, test := range map[string]struct{ got, want error }{
		"the same file":  {lost.CheckName(log, evidencetest.Suite, evidencetest.Source, file.Name, file.SHA256), nil},
		"other content":  {lost.CheckName(log, evidencetest.Suite, evidencetest.Source, file.Name, attest.Digest{1}), translog.ErrNameContent},
		"another source": {lost.CheckName(log, evidencetest.Suite, "other", file.Name, file.SHA256), translog.ErrNameSource},
		"another suite":  {lost.CheckName(log, "other", evidencetest.Source, file.Name, attest.Digest{1}), nil},
		"the same tag":   {lost.CheckTag(log, tag.Approval), nil},
		"a moved tag":    {lost.CheckTag(log, moved.Approval), translog.ErrTagTaken},
	} {
		if !errors.Is(test.got, test.want) {
			t.Errorf("%s: got %v, want %v", name, test.got, test.want)
		}
	}
}

func TestEvidenceOfAnotherInstallationTakesNoName(t *testing.T) {
	t.Parallel()
	own := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Signers[0].Key = evidencetest.P256Key(t, "own signer", "signer").VerifierKey
	}})
	foreign := evidencetest.New(t, evidencetest.Options{}).Release(t, 1).Bundle(t)
	if names, err := namesIn(t, own, foreign); names != nil || err == nil || !strings.Contains(err.Error(), "no signer of this installation") {
		t.Errorf("got %v, %v", names, err)
	}
}

func TestADamagedFileOfNamesIsAnError(t *testing.T) {
	t.Parallel()
	state := t.TempDir()
	testkit.Check(t, os.WriteFile(filepath.Join(state, "lost-names.json"), []byte(`[{"suite":`), 0o600))
	if _, err := lostnames.Read(state); err == nil {
		t.Error("it reads as if no name were taken")
	}
}
