package setup_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// fixture is a directory as init writes it, whose trust file has the first of four policies.
type fixture struct {
	world           *evidencetest.World
	policies        []*attest.Envelope
	settings, trust string
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	dir := t.TempDir()
	w := evidencetest.New(t, evidencetest.Options{})
	f := &fixture{world: w, settings: filepath.Join(dir, "config.toml"), trust: filepath.Join(dir, "policy.json")}
	f.policies = []*attest.Envelope{w.Envelope}
	for range 3 {
		f.policies = append(f.policies, w.Seal(t, f.successorOf(len(f.policies))))
	}
	testkit.Check(t, os.WriteFile(filepath.Join(dir, setup.AnswersFile), nil, 0o644))
	testkit.Check(t, os.WriteFile(f.trust, testkit.Must(w.Envelope.Encode()), 0o644))
	return f
}

func (f *fixture) successorOf(serial int) policy.Policy {
	next := f.world.Policy
	next.Serial = uint64(serial) + 1
	next.Previous = f.policies[serial-1].Digest()
	return next
}

func (f *fixture) open(t *testing.T) *setup.OwnTrust {
	t.Helper()
	file := setup.OpenOwnTrust(f.settings, f.trust)
	if file == nil {
		t.Fatal("the trust file that init wrote may not advance")
	}
	return file
}

func (f *fixture) wantSerial(t *testing.T, want uint64) {
	t.Helper()
	if got := f.open(t).Pinned.Serial; got != want {
		t.Errorf("the trust file has policy %d, want %d", got, want)
	}
}

func TestTheFileAdvancesToTheReviewedPolicyAndNoFurther(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	testkit.Check(t, f.open(t).RecordReview(3, f.policies[2]))

	testkit.Must(f.open(t).Advance(f.policies[:2]))
	f.wantSerial(t, 1)
	testkit.Must(f.open(t).Advance(f.policies))
	f.wantSerial(t, 3)
	testkit.Must(f.open(t).Advance(f.policies))
	f.wantSerial(t, 3)

	if history := testkit.Must(verify.ReadTrust(f.trust)).History; len(history) != 2 {
		t.Errorf("the file has %d earlier policies, want 2", len(history))
	}
}

func TestTheFileStaysIfAnotherPolicyTakesTheReviewedSerial(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	other := f.successorOf(1)
	other.SLSAProperties = !other.SLSAProperties
	testkit.Check(t, f.open(t).RecordReview(2, f.world.Seal(t, other)))

	testkit.Must(f.open(t).Advance(f.policies))
	f.wantSerial(t, 1)
	if setup.HasTrustReview(f.trust) {
		t.Error("the review still waits, although its policy can never be accepted")
	}
}

func TestACoordinatorCannotAdvanceTheFileToAPolicyThatLacksSignatures(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	partlySigned := *f.policies[1]
	partlySigned.Signatures = partlySigned.Signatures[:1]
	testkit.Check(t, f.open(t).RecordReview(2, &partlySigned))

	if _, err := f.open(t).Advance([]*attest.Envelope{f.policies[0], &partlySigned}); err == nil {
		t.Error("a policy with one of two signatures gave no error")
	}
	f.wantSerial(t, 1)
}

func TestOnlyTheFileThatInitOrJoinWroteMayAdvance(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *fixture){
		"a CI secret": func(t *testing.T, f *fixture) {
			t.Helper()
			testkit.Check(t, os.Remove(filepath.Join(filepath.Dir(f.settings), setup.AnswersFile)))
		},
		"another file": func(t *testing.T, f *fixture) {
			t.Helper()
			f.trust = newFixture(t).trust
		},
		"a symlink": func(t *testing.T, f *fixture) {
			t.Helper()
			testkit.Check(t, os.Rename(f.trust, f.trust+".shared"))
			testkit.Check(t, os.Symlink(f.trust+".shared", f.trust))
		},
		"a file with its own witnesses": func(t *testing.T, f *fixture) {
			t.Helper()
			witnesses := evidencetest.WitnessesOf(evidencetest.WitnessKey(t, "first"), evidencetest.WitnessKey(t, "second"))
			trust := evidence.Trust{Policy: f.policies[0], Witnesses: witnesses}
			testkit.Check(t, os.WriteFile(f.trust, testkit.Must(trust.Encode()), 0o644))
		},
		"no configuration": func(_ *testing.T, f *fixture) { f.settings = "" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			change(t, f)
			if setup.OpenOwnTrust(f.settings, f.trust) != nil {
				t.Error("the file may advance")
			}
		})
	}
}
