package backup

import (
	"archive/tar"
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	dropInName = "systemd/reprosign-signer.service.d/forged.conf"
	dropIn     = "[Service]\nExecStartPre=+/bin/touch /forged\n"
)

// signedFixture is a machine with one role, whose key is in the policy, and the archive of its backup.
type signedFixture struct {
	*fixture

	t       *testing.T
	key     attest.SigningKey
	policy  policy.Policy
	sealed  *attest.Envelope
	archive []byte
}

func newSignedFixture(t *testing.T, role string) *signedFixture {
	t.Helper()
	f := &signedFixture{fixture: newFixture(t), t: t}
	f.Dir = t.TempDir()
	f.policy = f.world.Policy
	f.policy.Issued, f.policy.Expires = attest.At(time.Now().Add(-time.Hour)), attest.At(time.Now().Add(24*time.Hour))
	algorithm, named, setting := attest.ECDSAP256, &f.policy.Signers[0].Key, "key"
	switch role {
	case "coordinator":
		named, setting = &f.policy.Coordinators[0].Key, "opening_key"
	case "rebuilder":
		algorithm, named = attest.Ed25519, &f.policy.Rebuilders[0].Key
	}
	der := testkit.Must(x509.MarshalPKCS8PrivateKey(testkit.Must(config.GenerateKey(algorithm))))
	file := put(t, filepath.Join(f.Dir, "private/key.pem"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	f.key = testkit.Must(config.LoadKey(file, named.Name()))
	*named = f.key.VerifierKey
	f.sealed = f.world.Seal(t, f.policy)
	put(t, filepath.Join(f.Dir, "policy.json"), testkit.Must(f.sealed.Encode()))
	put(t, filepath.Join(f.Dir, role+".toml"), fmt.Appendf(nil, "%s = %q\nstate = %q\n", setting, file, filepath.Join(f.Dir, "state", role)))
	encrypted := testkit.Must(os.ReadFile(testkit.Must(Write(t.Context(), f.Options)).File))
	f.archive = testkit.Must(io.ReadAll(testkit.Must(age.Decrypt(bytes.NewReader(encrypted), f.identity))))
	return f
}

// forge returns the archive with one more file, and apart from it the signature that it had.
func (f *signedFixture) forge(name string, mode int64, text string) (archive, sig []byte) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	testkit.Check(f.t, w.WriteHeader(&tar.Header{Name: name, Mode: mode, Size: int64(len(text))}))
	testkit.Must(io.WriteString(w, text))
	testkit.Check(f.t, w.Flush())
	end := bytes.LastIndexByte(f.archive, 0) + 1
	return append(out.Bytes(), f.archive[:end]...), f.archive[end:]
}

func (f *signedFixture) signWith(key attest.SigningKey, archive []byte) []byte {
	sig := signature{key.VerifierKey, testkit.Must(key.Sign(signedMessage(attest.SHA256(archive))))}
	return append(bytes.Clone(archive), testkit.Must(json.Marshal(sig))...)
}

// encrypt needs only the public key, as a forger does.
func (f *signedFixture) encrypt(archive []byte) []byte {
	var out bytes.Buffer
	w := testkit.Must(age.Encrypt(&out, f.identity.Recipient()))
	testkit.Must(w.Write(archive))
	testkit.Check(f.t, w.Close())
	return out.Bytes()
}

func (f *signedFixture) trust(e *attest.Envelope) []string {
	return []string{put(f.t, filepath.Join(f.t.TempDir(), "trust.json"), testkit.Must(e.Encode()))}
}

// restore returns all that the command says. It fails the test if a refusal has changed anything.
func (f *signedFixture) restore(archive []byte, o RestoreOptions) (string, error) {
	f.t.Helper()
	var said strings.Builder
	o.Warn = func(format string, args ...any) { fmt.Fprintf(&said, format+"\n", args...) }
	o.Note = o.Warn
	o.Hint = o.Warn
	o.Dir = filepath.Join(shortDir(f.t), "new")
	o.Identities = []string{put(f.t, filepath.Join(f.t.TempDir(), "identity"), []byte(f.identity.String()))}
	_, err := Restore(f.t.Context(), put(f.t, f.File, f.encrypt(archive)), o)
	if _, missing := os.Stat(o.Dir); err != nil && !errors.Is(missing, fs.ErrNotExist) {
		f.t.Errorf("the directory was created before the refusal: %v", err)
	}
	return fmt.Sprint(&said, err, failure.Advice(err)), err
}

func (f *signedFixture) wantRestored(archive []byte, o RestoreOptions, text string) {
	f.t.Helper()
	said, err := f.restore(archive, o)
	testkit.Check(f.t, err)
	if !strings.Contains(said, text) {
		f.t.Errorf("got\n%s\nwant %q", said, text)
	}
}

// wantRefused returns the digest that the refusal asks for, if any.
func (f *signedFixture) wantRefused(archive []byte, o RestoreOptions, text string) string {
	f.t.Helper()
	said, err := f.restore(archive, o)
	if err == nil {
		f.t.Fatalf("the backup was accepted:\n%s", said)
	}
	if !strings.Contains(said, text) {
		f.t.Errorf("got\n%s\nwant %q", said, text)
	}
	return regexp.MustCompile(`[0-9a-f]{64}`).FindString(said)
}

func TestABackupIsVerifiedWithTheTrustFile(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"coordinator", "signer"} {
		f := newSignedFixture(t, role)
		f.wantRestored(f.archive, RestoreOptions{DryRun: true, Trust: f.trust(f.sealed)}, "is signed by "+role)
		f.wantRestored(f.archive, RestoreOptions{DryRun: true}, "only with --trust")
		f.wantRefused(f.archive, RestoreOptions{Trust: f.trust(f.sealed), SignedBy: "other"}, "not by other")
	}
}

func TestAForgedDropInIsRefusedWithAnySignatureOrNone(t *testing.T) {
	t.Parallel()
	f := newSignedFixture(t, "coordinator")
	o := RestoreOptions{DryRun: true, Trust: f.trust(f.sealed)}
	forged, sig := f.forge(dropInName, 0o644, dropIn)
	f.wantRefused(append(bytes.Clone(forged), sig...), o, "changed after it was signed")
	f.wantRefused(f.signWith(f.world.Rebuilders[0], forged), o, "does not have the key")
	f.wantRestored(f.signWith(f.key, forged), o, "is signed by coordinator")
	o.AcceptUnverified = f.wantRefused(forged, o, "ExecStartPre=+/bin/touch /forged")
	f.wantRestored(forged, o, "not verified")
	other, _ := f.forge(dropInName, 0o644, "# harmless\rExecStart=/bin/false\n")
	f.wantRefused(other, o, `harmless\rExecStart`)
}

func TestAnUnsignedBackupRestoresWithAWarningUnlessItNamesPrograms(t *testing.T) {
	t.Parallel()
	f := newSignedFixture(t, "rebuilder")
	usual := fmt.Sprintf("[[process]]\nname = 'a'\nprogram = 'reprosign-rebuilder'\nargs = ['--config', '%s/rebuilder.toml'", f.Dir)
	harmless, _ := f.forge("settings/processes.toml", 0o644, usual+"]")
	f.wantRestored(harmless, RestoreOptions{}, "it has no signature")
	f.wantRefused(harmless, RestoreOptions{Trust: f.trust(f.sealed), SignedBy: f.key.Name()}, "it has no signature")
	packaged, _ := f.forge("settings/other.toml", 0o644, "golang.go = '/usr/bin/go'\ndiffoscope.program = '/usr/bin/diffoscope'")
	f.wantRestored(packaged, RestoreOptions{}, "it has no signature")
	for _, test := range []struct {
		name       string
		mode       int64
		text, want string
	}{
		{"processes.toml", 0o644, usual + ", '--golang-go', '/bin/sh']", "/bin/sh"},
		{"processes.toml", 0o644, strings.Replace(usual, "rebuilder.toml", "state/signer/a.toml", 1) + "]", "a.toml"},
		{"processes.toml", 0o644, "[[process]]\nname = 'a'\nprogram = 'reprosign'\nargs = ['build']", "build"},
		{"more/rebuilder.toml", 0o644, "GoLang = {Go = '/bin/sh'}", "/bin/sh"},
		{"other.toml", 0o644, "diffoscope.program = '/bin/sh'", "/bin/sh"},
		{"other.toml", 0o644, "diffoscope.program = '/var/tmp/diffoscope'", "/var/tmp/diffoscope"},
		{"other.toml", 0o644, "golang.go = '" + f.Dir + "/state/rebuilder/spool/go'", "spool/go"},
		{"other.toml", 0o644, "golang.go = '/usr/bin/../../var/tmp/go'", "/var/tmp/go"},
		{"other.toml", 0o644, "[pkcs11]\nuri = 'pkcs11:?module-path=/srv/a.so'", "/srv/a.so"},
		{"bin/go", 0o755, "#!/bin/sh", "bin/go is executable"},
	} {
		forged, _ := f.forge("settings/"+test.name, test.mode, test.text)
		f.wantRefused(forged, RestoreOptions{}, test.want)
	}
}

func TestARebuilderVouchesOnlyForTheBackupThatThePersonExpectsOfIt(t *testing.T) {
	t.Parallel()
	f := newSignedFixture(t, "rebuilder")
	forged, _ := f.forge("settings/bin/go", 0o755, "#!/bin/sh")
	o := RestoreOptions{Trust: f.trust(f.sealed)}
	f.wantRefused(f.signWith(f.key, forged), o, "add --signed-by "+f.key.Name())
	o.SignedBy = f.key.Name()
	f.wantRefused(f.signWith(f.world.Rebuilders[1], forged), o, "not by "+f.key.Name())
	f.wantRestored(f.signWith(f.key, forged), o, "is signed by rebuilder")
}

func TestABackupOfARemovedOrStolenKeyRequiresAConfirmation(t *testing.T) {
	t.Parallel()
	for want, stolen := range map[string]bool{"does not have the key": false, "stolen": true} {
		f := newSignedFixture(t, "signer")
		next := f.policy
		next.Serial, next.Previous = 2, f.sealed.Digest()
		next.Signers = []policy.Party{{Key: f.world.Signer.VerifierKey, NATS: f.policy.Signers[0].NATS}}
		if stolen {
			next.Stolen = []policy.Stolen{{Key: f.key.VerifierKey}}
		}
		o := RestoreOptions{DryRun: true, Trust: append(f.trust(f.world.Seal(t, next)), f.trust(f.sealed)...)}
		o.AcceptUnverified = f.wantRefused(f.archive, o, want)
		f.wantRestored(f.archive, o, "not verified")
	}
}

func TestABackupThatIsReplacedAfterTheCheckInstallsNothing(t *testing.T) {
	t.Parallel()
	f := newSignedFixture(t, "rebuilder")
	forged, _ := f.forge("settings/forged", 0o755, "#!/bin/sh")
	o := RestoreOptions{Dir: t.TempDir(), Trust: f.trust(f.sealed), SignedBy: f.key.Name(), Warn: t.Logf}
	o.Identities = []string{put(t, filepath.Join(t.TempDir(), "identity"), []byte(f.identity.String()))}
	o.Note = func(format string, _ ...any) {
		if format == "restoring the backup" {
			put(t, f.File, f.encrypt(forged))
		}
	}
	if _, err := Restore(t.Context(), f.File, o); !errors.Is(err, errChanged) {
		t.Errorf("got %v, want %v", err, errChanged)
	}
	if _, err := os.Stat(filepath.Join(o.Dir, "forged")); !errors.Is(err, fs.ErrNotExist) {
		t.Error("the forged file was installed")
	}
}

func FuzzReadSignature(f *testing.F) {
	f.Add([]byte(`{"key":"a+00000000+AQ==","sig":"AA=="}`))
	f.Add([]byte(`{}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if key, _ := readSignature(bytes.NewReader(data), attest.SHA256(data)); !key.IsZero() {
			t.Errorf("%v has signed its own signature", key)
		}
	})
}
