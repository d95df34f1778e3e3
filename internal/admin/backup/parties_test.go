package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/witness"
)

// newParty returns a machine that was set up by hand, with one settings file, in which DIR stands
// for its directory.
func newParty(t *testing.T, name, text string) *fixture {
	t.Helper()
	f := newFixture(t)
	f.Dir = t.TempDir()
	put(t, filepath.Join(f.Dir, "policy.json"), testkit.Must(f.world.Envelope.Encode()))
	put(t, filepath.Join(f.Dir, "private", name, "nats.seed"), []byte("secret"))
	put(t, filepath.Join(f.Dir, name+".toml"), []byte(strings.ReplaceAll(text, "DIR", f.Dir)))
	return f
}

// restored backs up the machine, and restores or moves it to a new directory.
func (f *fixture) restored(t *testing.T, move bool) Restored {
	t.Helper()
	o := RestoreOptions{Dir: t.TempDir(), Identities: []string{put(t, filepath.Join(t.TempDir(), "identity"), []byte(f.identity.String()))}, Note: t.Logf, Hint: t.Logf, Warn: t.Logf}
	if move {
		f.MoveTo = testkit.Must(Prepare(t.Context(), o))
	}
	file := testkit.Must(Write(t.Context(), f.Options)).File
	r := testkit.Must(Restore(t.Context(), file, o))
	testkit.Check(t, r.CheckBlocked())
	if _, err := Restore(t.Context(), file, o); failure.StatusOf(err) != failure.Usage {
		t.Errorf("over the restored machine: %v", err)
	}
	return r
}

func TestAWitnessKeepsItsKeyOnlyInAMove(t *testing.T) {
	t.Parallel()
	const name = "witness.example.net"
	const keyFile = "private/witness/witness.pem"
	keyIn := func(dir string) attest.VerifierKey {
		return testkit.Must(config.LoadWitnessKey(filepath.Join(dir, keyFile), name)).VerifierKey
	}
	f := newParty(t, "witness", "name = '"+name+"'\nkey = 'DIR/"+keyFile+"'\nstate = 'DIR/state/witness'\n")
	testkit.Check(t, config.WriteKey(filepath.Join(f.Dir, keyFile), testkit.Must(config.GenerateKey(attest.Cosignature))))
	old := keyIn(f.Dir)
	testkit.Check(t, witness.Create(filepath.Join(f.Dir, "state/witness"), old))
	for _, move := range []bool{false, true} {
		r := f.restored(t, move)
		key := keyIn(r.Dir).String()
		owner := testkit.Must(os.ReadFile(filepath.Join(r.Data.Witness, "witness")))
		if kept := key == old.String(); kept != move || string(owner) != key+"\n" || (config.CheckBlocked(f.Dir) != nil) != move {
			t.Errorf("move %v: key kept %v, state of %s, old place blocked by %v", move, kept, owner, config.CheckBlocked(f.Dir))
		}
	}
	testkit.Must(RestoreInPlace(t.Context(), RestoreOptions{Dir: f.Dir, Warn: t.Logf}))
	if keyIn(f.Dir).String() == old.String() || config.CheckBlocked(f.Dir) != nil {
		t.Error("after a failed move, the old place has the key that has left, or stays blocked")
	}
}

func TestARebuilderGetsItsOldTasksOnlyInAMove(t *testing.T) {
	t.Parallel()
	elsewhere := t.TempDir()
	f := newParty(t, "rebuilder", "policy = 'DIR/policy.json' # mine\nspool = '"+elsewhere+"'\n")
	put(t, filepath.Join(elsewhere, "a/task.json"), nil)
	for _, move := range []bool{false, true} {
		r := f.restored(t, move)
		want := fmt.Sprintf("policy = '%[1]s/policy.json' # mine\nspool = '%[1]s/state/rebuilder/spool'\n", r.Dir)
		if got := string(testkit.Must(os.ReadFile(r.Public("rebuilder.toml")))); got != want {
			t.Errorf("settings are %q, want %q", got, want)
		}
		if has := osfile.Exists(filepath.Join(r.Data.Spool, "a/task.json")); has != move {
			t.Errorf("move %v: has the task %v", move, has)
		}
	}
}

func TestASignerConfirmsOnlyANextLogOfItsAdmins(t *testing.T) {
	t.Parallel()
	f := newParty(t, "signer", "policy = 'DIR/policy.json'\n")
	ledger := put(t, filepath.Join(f.Dir, "state/signer", ledgerName), nil)
	confirm := func(p policy.Policy) error {
		file := put(t, filepath.Join(t.TempDir(), "policy.json"), testkit.Must(f.world.Seal(t, p).Encode()))
		_, err := RestoreInPlace(t.Context(), RestoreOptions{Dir: f.Dir, Trust: []string{file}})
		return err
	}
	next := f.world.Policy
	testkit.Check(t, beginLog(&next, evidencetest.Ed25519("next").Public()))
	next.Previous = attest.SHA256(nil)
	for want, p := range map[string]policy.Policy{"no policy begins": f.world.Policy, "does not follow": next} {
		if err := confirm(p); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	next.Previous = f.world.Envelope.Digest()
	for _, ofNextLog := range []bool{false, true} {
		fork := put(t, filepath.Join(f.Dir, "state/signer", forkedName), nil)
		testkit.Check(t, confirm(next))
		got := testkit.Must(setup.ReadExisting(setup.Place{Dir: f.Dir})).ConfirmedLog()
		if got != next.Log.Origin || !osfile.Exists(ledger) || osfile.Exists(fork) != ofNextLog {
			t.Errorf("fork of the next log %v: confirmed %q, has its ledger %v, halts %v", ofNextLog, got, osfile.Exists(ledger), osfile.Exists(fork))
		}
	}
}

func TestTheDatabaseOfAnotherInstallationIsRefused(t *testing.T) {
	t.Parallel()
	f := newParty(t, "coordinator", "[database]\ndsn = 'host=db.example.org'\n")
	in := testkit.Must(setup.ReadExisting(setup.Place{Dir: f.Dir}))
	testkit.Must(withPinned(in, []*attest.Envelope{f.world.Envelope}))
	other := f.world.Policy
	other.Issued++
	if _, err := withPinned(in, []*attest.Envelope{f.world.Seal(t, other)}); err == nil || !strings.Contains(err.Error(), "another installation") {
		t.Errorf("got %v", err)
	}
}

func TestABackupChangesNoUnitsOfOthers(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{"reprosign-rebuilder@1.service.d/a.conf": true, "ssh.service.d/a.conf": false, "reprosign-new.service": false} {
		if _, _, err := splitName(unitsArea + "/" + name); (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}
