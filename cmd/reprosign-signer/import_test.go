package main

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/cmd/internal/signerd"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"reprosign-signer": main})
}

// importing is an import into a new device, which can be run several times.
type importing struct {
	device        *nethsmtest.Server
	settings, out string
	arguments     []string
}

func newImport(t *testing.T, k signertest.OldKey, secretKey string) *importing {
	t.Helper()
	device, settings := signertest.HSM(t)
	dir := t.TempDir()
	i := &importing{device: device, settings: settings, out: filepath.Join(dir, "old.asc")}
	signertest.Write(t, filepath.Join(dir, "admin"), signertest.AdministratorPassphrase+"\n")
	i.arguments = []string{
		"import", secretKey, "--config", settings, "--key", "old", "--out", i.out,
		"--admin", "stable~admin", "--admin-passphrase", filepath.Join(dir, "admin"),
	}
	if k.Passphrase != "" {
		signertest.Write(t, filepath.Join(dir, "key"), k.Passphrase+"\n")
		i.arguments = append(i.arguments, "--passphrase", filepath.Join(dir, "key"))
	}
	return i
}

func (i *importing) run(t *testing.T, more ...string) (string, error) {
	t.Helper()
	return command(t, slices.Concat(i.arguments, more)...)
}

// keys returns the keys in the device but the one that it has from the beginning.
func (i *importing) keys() []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(i.device.Signatures())), func(id string) bool { return id == "stable~artifacts" })
}

// isUntouched fails if a refused import has left anything.
func (i *importing) isUntouched(t *testing.T) {
	t.Helper()
	if keys := i.keys(); len(keys) != 0 {
		t.Errorf("the device has %v", keys)
	}
	if _, err := os.Stat(i.out); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("certificate: got %v, want none", err)
	}
}

// sign has the device sign as the signer does, with the settings that the command asks for.
func (i *importing) sign(t *testing.T, data []byte) []byte {
	t.Helper()
	m := testkit.Must(signerd.OpenMachine(i.settings, os.Environ(), io.Discard))
	defer m.Close()
	k := testkit.Must(m.Ceremony(io.Discard).Open(t.Context(), "old"))
	signature, err := openpgp.SignBytes(signertest.Certificate(i.out).Certificate(), k, data, openpgp.Options{Created: time.Now().Truncate(time.Second)})
	testkit.Check(t, err)
	return signature
}

// acceptedBy fails unless a user who has had the certificate for long accepts the signature, and not another text's.
func acceptedBy(t *testing.T, keyring, fingerprint string, signature []byte) {
	t.Helper()
	user, dir := signertest.GPGHome(t), t.TempDir()
	good, bad, signed := filepath.Join(dir, "good"), filepath.Join(dir, "bad"), filepath.Join(dir, "good.sig")
	signertest.Write(t, good, "data")
	signertest.Write(t, bad, "date")
	signertest.Write(t, signed, string(signature))
	signertest.GPG(t, user, "--import", keyring)
	if out := signertest.GPG(t, user, "--verify", signed, good); !strings.Contains(out, "[GNUPG:] VALIDSIG "+fingerprint) {
		t.Errorf("gpg names no signature by %s:\n%s", fingerprint, out)
	}
	for _, name := range []string{"gpgv", "sqv"} {
		if out, err := signertest.Tool(t, name, user, name, "--keyring", keyring, signed, good); err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
		if out, err := signertest.Tool(t, name, user, name, "--keyring", keyring, signed, bad); err == nil {
			t.Errorf("%s accepts another text:\n%s", name, out)
		}
	}
}

func TestWhatCannotSignIsRefusedBeforeTheDeviceIsTouched(t *testing.T) {
	k := signertest.NewOldKey(t, signertest.KeyPassphrase, "ed25519", "sign")
	secretKey := k.Export(t, "--export-secret-keys")
	open := k.Export(t, "--export-secret-keys")
	testkit.Check(t, os.Chmod(open, 0o640))
	wrong := filepath.Join(t.TempDir(), "wrong")
	signertest.Write(t, wrong, "incorrect horse")
	operator := filepath.Join(t.TempDir(), "operator")
	signertest.Write(t, operator, signertest.OperatorPassphrase)

	expired := signertest.OldKey{Home: signertest.GPGHome(t)}
	signertest.GPG(t, expired.Home, "--faked-system-time", "20200101T000000", "--passphrase", "", "--quick-generate-key", "Old <old@example.org>", "ed25519", "sign", "1y")
	expired.ReloadFingerprints(t)

	revoked := signertest.NewOldKey(t, "", "ed25519", "sign")
	revocation, err := os.ReadFile(filepath.Join(revoked.Home, "openpgp-revocs.d", revoked.Fingerprints[0]+".rev"))
	testkit.Check(t, err)
	armed := filepath.Join(t.TempDir(), "revocation")
	signertest.Write(t, armed, strings.Replace(string(revocation), ":-----BEGIN", "-----BEGIN", 1)) // gpg's guard against accidents
	signertest.GPG(t, revoked.Home, "--import", armed)

	two := signertest.NewOldKey(t, "", "ed25519", "cert,sign", [2]string{"ed25519", "sign"})
	for name, test := range map[string]struct {
		key       signertest.OldKey
		secretKey string
		more      []string
		want      string
	}{
		"wrong passphrase":  {k, secretKey, []string{"--passphrase", wrong}, "wrong passphrase"},
		"public key":        {k, k.Export(t, "--export"), nil, "public certificate"},
		"file for others":   {k, open, nil, "chmod 600"},
		"expired":           {expired, expired.Export(t, "--export-secret-keys"), nil, "until 2020-12-31"},
		"revoked":           {revoked, revoked.Export(t, "--export-secret-keys"), nil, "revoked"},
		"two that can sign": {two, two.Export(t, "--export-secret-keys"), nil, "--fingerprint " + strings.Join(two.Fingerprints, " or ")},
		"no such key":       {k, secretKey, []string{"--fingerprint", two.Fingerprints[0]}, "no key has the fingerprint"},
		"other namespace":   {k, secretKey, []string{"--admin", "admin"}, "same namespace"},
		"no administrator":  {k, secretKey, []string{"--admin", "stable~signer", "--admin-passphrase", operator}, "the user may not do this"},
	} {
		t.Run(name, func(t *testing.T) {
			i := newImport(t, test.key, test.secretKey)
			_, err := i.run(t, test.more...)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want an error that says %q", err, test.want)
			}
			i.isUntouched(t)
		})
	}
}

func TestAKeyThatEveryOperatorCouldUseIsNotMade(t *testing.T) {
	k := signertest.NewOldKey(t, "", "ed25519", "sign")
	i := newImport(t, k, k.Export(t, "--export-secret-keys"))
	text, err := os.ReadFile(i.settings)
	testkit.Check(t, err)
	signertest.Write(t, i.settings, strings.Replace(string(text), "stable~signer", "stable~untagged", 1))
	if _, err := i.run(t); err == nil || !strings.Contains(err.Error(), "has no tag") {
		t.Errorf("got %v, want a word about the missing tag", err)
	}
	i.isUntouched(t)
}

func TestTheKeyThatIsNamedMoves(t *testing.T) {
	k := signertest.NewOldKey(t, "", "ed25519", "cert,sign", [2]string{"ed25519", "sign"})
	secretKey, keyring := k.Export(t, "--export-secret-keys"), k.Export(t, "--export")
	for _, fingerprint := range k.Fingerprints {
		i := newImport(t, k, secretKey)
		if got, err := i.run(t, "--fingerprint", strings.ToLower(fingerprint)); err != nil || got != fingerprint+"\n" {
			t.Fatalf("got %q, %v, want %s", got, err, fingerprint)
		}
		acceptedBy(t, keyring, fingerprint, i.sign(t, []byte("data")))
	}
}

func TestAnotherCertificateOrKeyIsNotReplaced(t *testing.T) {
	k := signertest.NewOldKey(t, "", "ed25519", "sign")
	i := newImport(t, k, k.Export(t, "--export-secret-keys"))
	if _, err := i.run(t, "--key", "artifacts"); err == nil || !strings.Contains(err.Error(), "choose another id") {
		t.Errorf("id of another key: got %v", err)
	}
	i.isUntouched(t)
	signertest.Write(t, i.out, "the only copy")
	if _, err := i.run(t); err == nil || !strings.Contains(err.Error(), "not replaced") {
		t.Errorf("file with another content: got %v", err)
	}
	if data, err := os.ReadFile(i.out); err != nil || string(data) != "the only copy" || len(i.keys()) != 0 {
		t.Errorf("the file is now %q, %v, the device has %v", data, err, i.keys())
	}
}

// on returns a fault of the requests of one kind.
func on(method, suffix string, fault nethsmtest.Fault) func(*http.Request) *nethsmtest.Fault {
	return func(r *http.Request) *nethsmtest.Fault {
		if r.Method == method && strings.HasSuffix(r.URL.Path, suffix) {
			return &fault
		}
		return nil
	}
}

func TestAnInterruptedImportIsFinishedByTheSameCommand(t *testing.T) {
	k := signertest.NewOldKey(t, "", "ed25519", "sign")
	for name, fault := range map[string]func(*http.Request) *nethsmtest.Fault{
		"refused by the device": on(http.MethodPut, "/keys/old", nethsmtest.Fault{Status: http.StatusBadRequest}),
		"answer lost":           on(http.MethodPut, "/keys/old", nethsmtest.Fault{DropAnswer: true}),
		"public key not read":   on(http.MethodGet, "/public.pem", nethsmtest.Fault{Status: http.StatusServiceUnavailable}),
		"wrong signature":       on(http.MethodPost, "/sign", nethsmtest.Fault{CorruptSignature: true}),
	} {
		t.Run(name, func(t *testing.T) {
			i := newImport(t, k, k.Export(t, "--export-secret-keys"))
			i.device.SetFault(fault)
			if _, err := i.run(t); err == nil {
				t.Error("got no error")
			}
			if _, err := os.Stat(i.out); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("certificate: got %v, want none", err)
			}
			i.device.SetFault(nil)
			if got, err := i.run(t); err != nil || got != k.Fingerprints[0]+"\n" {
				t.Errorf("once more: got %q, %v", got, err)
			}
			i.sign(t, []byte("data"))
		})
	}
}

func TestADeviceThatKeepsAnotherKeyIsFoundOut(t *testing.T) {
	k := signertest.NewOldKey(t, "", "ed25519", "sign")
	i := newImport(t, k, k.Export(t, "--export-secret-keys"))
	i.device.SetFault(on(http.MethodPut, "/keys/old", nethsmtest.Fault{OtherKey: true}))
	if _, err := i.run(t); err == nil || !strings.Contains(err.Error(), "a different key from the imported key") {
		t.Errorf("got %v", err)
	}
	if n := signertest.Signatures(i.device); n != 0 {
		t.Errorf("the device signed %d times, want never", n)
	}
	if _, err := os.Stat(i.out); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("certificate: got %v, want none", err)
	}
}

func TestPassphrasesAreAskedForOnTheTerminal(t *testing.T) {
	k := signertest.NewOldKey(t, signertest.KeyPassphrase, "ed25519", "sign")
	secretKey := k.Export(t, "--export-secret-keys")
	_, settings := signertest.HSM(t)
	testscript.Run(t, testscript.Params{Dir: "testdata", RequireExplicitExec: true, Setup: func(env *testscript.Env) error {
		env.Setenv("SECRET_KEY", secretKey)
		env.Setenv("SETTINGS", settings)
		env.Setenv("CREDENTIALS_DIRECTORY", os.Getenv("CREDENTIALS_DIRECTORY"))
		return nil
	}})
}
