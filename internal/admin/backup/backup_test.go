package backup

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// fixture is an installation whose coordinator has never run, and an age identity.
type fixture struct {
	Options

	world    *evidencetest.World
	identity *age.X25519Identity
}

func put(t *testing.T, file string, data []byte) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, data, 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{world: evidencetest.New(t, evidencetest.Options{}), identity: testkit.Must(age.GenerateX25519Identity())}
	f.Options = Options{Dir: t.TempDir(), File: filepath.Join(t.TempDir(), "backup.age"), Recipients: []string{f.identity.Recipient().String()}, Warn: t.Logf}
	answers := setup.Answers{Name: "log.example.org", UserID: "Example", Suite: "stable", HSM: setup.SoftwareHSM, Address: "127.0.0.1"}
	put(t, filepath.Join(f.Dir, setup.AnswersFile), testkit.Must(answers.Encode()))
	put(t, filepath.Join(f.Dir, "policy.json"), testkit.Must(f.world.Envelope.Encode()))
	for _, name := range []string{
		"coordinator.toml", "private/coordinator/log.pem", "state/softhsm/keys.json", "state/signer/promises.jsonl", "state/signer/log.jsonl",
		"state/rebuilder/spool/a/vote.json", "state/rebuilder/spool/a/out/a.deb", "state/rebuilder/cache/root", "state/coordinator/nats/stream",
		"private/hsm/secrets.sealed", "private/hsm/backup-user", "state/signer/key-signatures.jsonl",
	} {
		put(t, filepath.Join(f.Dir, name), []byte("# secret\n"))
	}
	for day := range 2 {
		b := hsmbackup.Backup{Data: []byte("_NETHSM_BACKUP_\x00" + strings.Repeat("\x00\x00\x06secret", 5))}
		b.Time = time.Date(2031, 7, 4+day, 9, 15, 0, 0, time.UTC)
		testkit.Must(f.deviceBackups().Store(t.Context(), b, day == 0, 0))
	}
	return f
}

func (f *fixture) deviceBackups() hsmbackup.Dir {
	return setup.Place{Dir: f.Dir}.DefaultData().HSMBackups
}

func TestABackupHasKeysAndPromisesAndNoCaches(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	if err := os.Symlink(put(t, filepath.Join(t.TempDir(), "other"), nil), filepath.Join(f.Dir, "state/rebuilder/spool/a/link")); err != nil {
		t.Fatal(err)
	}
	w := testkit.Must(Write(t.Context(), f.Options))
	data := testkit.Must(os.ReadFile(w.File))
	if bytes.Contains(data, []byte("secret")) {
		t.Error("the backup is not encrypted")
	}
	var got []string
	err := skim(testkit.Must(io.ReadAll(testkit.Must(age.Decrypt(bytes.NewReader(data), f.identity)))), func(e entry) error {
		got = append(got, e.area+"/"+e.path)
		return nil
	})
	want := []string{
		"settings/coordinator.toml", "settings/init.toml", "settings/policy.json", "settings/private/coordinator/log.pem",
		"settings/private/hsm/backup-user", "settings/private/hsm/secrets.sealed",
		"softhsm/keys.json", "signer/key-signatures.jsonl", "signer/promises.jsonl", "spool/a/vote.json",
		"hsm-backup/000002-20310705T091500Z.bkp", "hsm-backup/000002-20310705T091500Z.json",
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
	if last := testkit.Must(Last(setup.Place{Dir: f.Dir})); last.File != w.File || !last.Time.Equal(w.Time) {
		t.Errorf("recorded %v, written %v", last, w.Record)
	}
}

func TestBadOptionsOfABackupAreRefusedBeforeAnythingChanges(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	identity := put(t, filepath.Join(t.TempDir(), "identity.txt"), []byte(f.identity.String()))
	for want, change := range map[string]func(*Options){
		"requires a recipient":              func(o *Options) { o.Recipients = nil },
		"a recipient: it is a private key":  func(o *Options) { o.MoveTo = f.identity.String() },
		"identity.txt: it is a private key": func(o *Options) { o.RecipientFiles = []string{identity} },
		"exists and is not a backup":        func(o *Options) { o.File = identity },
		"is inside the installation":        func(o *Options) { o.File = o.Dir },
		"no such file or directory":         func(o *Options) { o.File += "/missing/x" },
		"--keep requires":                   func(o *Options) { o.Keep = 3 },
		"contains no installation":          func(o *Options) { o.Dir = t.TempDir() },
	} {
		o := f.Options
		change(&o)
		_, err := Write(t.Context(), o)
		if failure.StatusOf(err) != failure.Usage || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), f.identity.String()) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if _, err := os.Stat(filepath.Join(f.Dir, "state/backup")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the installation has changed: %v", err)
	}
}

func TestOnlyOldBackupsAreDeletedFromADirectory(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.File, f.Keep = t.TempDir(), 2
	for _, name := range []string{"notes.age", "reprosign-20010101T000000Z.age", "reprosign-99990101T000000Z.age", "reprosign-99990102T000000Z.age.new"} {
		put(t, filepath.Join(f.File, name), nil)
	}
	w := testkit.Must(Write(t.Context(), f.Options))
	want := []string{"notes.age", filepath.Base(w.File), "reprosign-99990101T000000Z.age"}
	if got := testkit.Must(fs.Glob(os.DirFS(f.File), "*")); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAFailedBackupLeavesTheOneBefore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	before := testkit.Must(os.ReadFile(testkit.Must(Write(t.Context(), f.Options)).File))
	put(t, filepath.Join(f.Dir, "policy.json"), []byte("{"))
	if _, err := Write(t.Context(), f.Options); err == nil {
		t.Fatal("a backup without a policy")
	}
	if !bytes.Equal(testkit.Must(os.ReadFile(f.File)), before) || len(testkit.Must(os.ReadDir(filepath.Dir(f.File)))) != 1 {
		t.Error("the directory has changed")
	}
}

func TestAnInstallationMovesOnlyWhileStoppedAndOnlyToOnePlace(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	state, there := filepath.Join(f.Dir, "state/coordinator"), t.TempDir()
	f.MoveTo = testkit.Must(Prepare(t.Context(), RestoreOptions{Dir: there}))
	if f.MoveTo != testkit.Must(Prepare(t.Context(), RestoreOptions{Dir: there})) {
		t.Error("the ticket has changed")
	}
	signer := testkit.Must(durable.OpenAppend(filepath.Join(f.Dir, "state/signer/promises.jsonl"), 0o600))
	if _, err := Write(t.Context(), f.Options); err == nil || !strings.Contains(err.Error(), "is running") || config.CheckBlocked(state) != nil {
		t.Errorf("while the signer runs: %v", err)
	}
	signer.Close()
	for range 2 { // the file may be lost on its way
		if _, err := Write(t.Context(), f.Options); err != nil || config.CheckBlocked(state) == nil {
			t.Errorf("stopped: %v, blocked by %v", err, config.CheckBlocked(state))
		}
	}
	f.MoveTo = testkit.Must(Prepare(t.Context(), RestoreOptions{Dir: t.TempDir()}))
	if _, err := Write(t.Context(), f.Options); err == nil || !strings.Contains(err.Error(), "has moved") {
		t.Errorf("to a second place: %v", err)
	}
}

func TestBadInputOfARestoreIsRefusedBeforeAnythingChanges(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	whole := testkit.Must(os.ReadFile(testkit.Must(Write(t.Context(), f.Options)).File))
	file := func(data []byte) []string { return []string{put(t, filepath.Join(t.TempDir(), "file"), data)} }
	flipped := slices.Clone(whole)
	flipped[len(flipped)/2] ^= 1
	foreign, gap := f.world.Policy, f.world.Policy
	foreign.Issued++
	gap.Serial, gap.Previous = 3, attest.SHA256(nil)
	for name, test := range map[string]struct {
		backup []byte
		change func(*RestoreOptions)
		want   string
	}{
		"empty":              {nil, func(*RestoreOptions) {}, "truncated or damaged"},
		"without its end":    {whole[:len(whole)-1], func(*RestoreOptions) {}, "truncated or damaged"},
		"with a changed bit": {flipped, func(*RestoreOptions) {}, "truncated or damaged"},
		"no identity":        {whole, func(o *RestoreOptions) { o.Identities = nil }, "--identity"},
		"a public key":       {whole, func(o *RestoreOptions) { o.Identities = file([]byte(f.Recipients[0])) }, "is a public key"},
		"another file":       {whole, func(o *RestoreOptions) { o.Identities = file([]byte("text")) }, "not a private key of age or OpenSSH"},
		"another identity": {whole, func(o *RestoreOptions) {
			o.Identities = file([]byte(testkit.Must(age.GenerateX25519Identity()).String()))
		}, "not encrypted to this identity"},
		"over an installation": {whole, func(o *RestoreOptions) { o.Dir = f.Dir }, "existing installation"},
		"a foreign policy":     {whole, func(o *RestoreOptions) { o.Trust = file(testkit.Must(f.world.Seal(t, foreign).Encode())) }, "does not follow policy 1"},
		"a policy after a gap": {whole, func(o *RestoreOptions) { o.Trust = file(testkit.Must(f.world.Seal(t, gap).Encode())) }, "does not follow policy 1"},
	} {
		dir := filepath.Join(t.TempDir(), "new")
		o := RestoreOptions{Dir: dir, Identities: file([]byte(f.identity.String())), Note: t.Logf, Hint: t.Logf, Warn: t.Logf}
		test.change(&o)
		_, err := Restore(t.Context(), file(test.backup)[0], o)
		if failure.StatusOf(err) != failure.Usage || !strings.Contains(err.Error(), test.want) || len(failure.Advice(err)) == 0 {
			t.Errorf("%s: got %v, advice %q", name, err, failure.Advice(err))
		}
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the directory was created", name)
		}
	}
}

func TestABackupHasNoPromiseThatIsNewerThanItsDatabase(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	// The warning about this link comes after the dump, and before the signer's files are copied.
	if err := os.Symlink("nowhere", filepath.Join(f.Dir, "link")); err != nil {
		t.Fatal(err)
	}
	promises := filepath.Join(f.Dir, "state/signer/promises.jsonl")
	f.Warn = func(string, ...any) { put(t, promises, []byte("# secret\n# later\n")) }
	data := testkit.Must(os.ReadFile(testkit.Must(Write(t.Context(), f.Options)).File))
	var got []byte
	err := skim(testkit.Must(io.ReadAll(testkit.Must(age.Decrypt(bytes.NewReader(data), f.identity)))), func(e entry) (err error) {
		if e.path == "promises.jsonl" {
			got, err = io.ReadAll(e.content)
		}
		return err
	})
	if now := testkit.Must(os.ReadFile(promises)); err != nil || string(got) != "# secret\n" || bytes.Equal(got, now) {
		t.Errorf("the backup has %q of %q: %v", got, now, err)
	}
}
