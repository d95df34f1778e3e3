package main

import (
	"errors"
	"io/fs"
	"log/slog"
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
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/signer/key"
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

func newImport(t *testing.T, k oldKey, secretKey string) *importing {
	t.Helper()
	device, settings := hsm(t)
	dir := t.TempDir()
	i := &importing{device: device, settings: settings, out: filepath.Join(dir, "old.asc")}
	write(t, filepath.Join(dir, "admin"), administratorPassphrase+"\n")
	i.arguments = []string{
		"import", secretKey, "--config", settings, "--key", "old", "--out", i.out,
		"--admin", "stable~admin", "--admin-passphrase", filepath.Join(dir, "admin"),
	}
	if k.passphrase != "" {
		write(t, filepath.Join(dir, "key"), k.passphrase+"\n")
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
	s, err := config.Load(config.Source{File: i.settings, Environ: os.Environ()}, defaults())
	if err != nil {
		t.Fatal(err)
	}
	device, err := openDevice(s, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	k, err := device.Open(t.Context(), "old")
	if err != nil {
		t.Fatal(err)
	}
	signature, err := openpgp.SignBytes(published(t, i.out).Certificate(), key.Signer(t.Context(), k), data, openpgp.Options{Created: time.Now().Truncate(time.Second)})
	if err != nil {
		t.Fatal(err)
	}
	return signature
}

// acceptedBy fails unless a user who has had the certificate for long accepts the signature, and not another text's.
func acceptedBy(t *testing.T, keyring, fingerprint string, signature []byte) {
	t.Helper()
	user, dir := gpgHome(t), t.TempDir()
	good, bad, signed := filepath.Join(dir, "good"), filepath.Join(dir, "bad"), filepath.Join(dir, "good.sig")
	write(t, good, "data")
	write(t, bad, "date")
	write(t, signed, string(signature))
	gpg(t, user, "--import", keyring)
	if out := gpg(t, user, "--verify", signed, good); !strings.Contains(out, "[GNUPG:] VALIDSIG "+fingerprint) {
		t.Errorf("gpg names no signature by %s:\n%s", fingerprint, out)
	}
	for _, name := range []string{"gpgv", "sqv"} {
		if out, err := tool(t, name, user, name, "--keyring", keyring, signed, good); err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
		if out, err := tool(t, name, user, name, "--keyring", keyring, signed, bad); err == nil {
			t.Errorf("%s accepts another text:\n%s", name, out)
		}
	}
}

func TestWhatCannotSignIsRefusedBeforeTheDeviceIsTouched(t *testing.T) {
	k := newOldKey(t, keyPassphrase, "ed25519", "sign")
	secretKey := k.export(t, "--export-secret-keys")
	open := k.export(t, "--export-secret-keys")
	if err := os.Chmod(open, 0o640); err != nil {
		t.Fatal(err)
	}
	wrong := filepath.Join(t.TempDir(), "wrong")
	write(t, wrong, "incorrect horse")
	operator := filepath.Join(t.TempDir(), "operator")
	write(t, operator, operatorPassphrase)

	expired := oldKey{home: gpgHome(t)}
	gpg(t, expired.home, "--faked-system-time", "20200101T000000", "--passphrase", "", "--quick-generate-key", "Old <old@example.org>", "ed25519", "sign", "1y")
	expired.find(t)

	revoked := newOldKey(t, "", "ed25519", "sign")
	revocation, err := os.ReadFile(filepath.Join(revoked.home, "openpgp-revocs.d", revoked.fingerprints[0]+".rev"))
	if err != nil {
		t.Fatal(err)
	}
	armed := filepath.Join(t.TempDir(), "revocation")
	write(t, armed, strings.Replace(string(revocation), ":-----BEGIN", "-----BEGIN", 1)) // gpg's guard against accidents
	gpg(t, revoked.home, "--import", armed)

	two := newOldKey(t, "", "ed25519", "cert,sign", [2]string{"ed25519", "sign"})
	for name, test := range map[string]struct {
		key       oldKey
		secretKey string
		more      []string
		want      string
	}{
		"wrong passphrase":  {k, secretKey, []string{"--passphrase", wrong}, "wrong passphrase"},
		"public key":        {k, k.export(t, "--export"), nil, "public certificate"},
		"file for others":   {k, open, nil, "chmod 600"},
		"expired":           {expired, expired.export(t, "--export-secret-keys"), nil, "until 2020-12-31"},
		"revoked":           {revoked, revoked.export(t, "--export-secret-keys"), nil, "revoked"},
		"two that can sign": {two, two.export(t, "--export-secret-keys"), nil, "--fingerprint " + strings.Join(two.fingerprints, " or ")},
		"no such key":       {k, secretKey, []string{"--fingerprint", two.fingerprints[0]}, "no key has the fingerprint"},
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
	k := newOldKey(t, "", "ed25519", "sign")
	i := newImport(t, k, k.export(t, "--export-secret-keys"))
	text, err := os.ReadFile(i.settings)
	if err != nil {
		t.Fatal(err)
	}
	write(t, i.settings, strings.Replace(string(text), "stable~signer", "stable~untagged", 1))
	if _, err := i.run(t); err == nil || !strings.Contains(err.Error(), "has no tag") {
		t.Errorf("got %v, want a word about the missing tag", err)
	}
	i.isUntouched(t)
}

func TestTheKeyThatIsNamedMoves(t *testing.T) {
	k := newOldKey(t, "", "ed25519", "cert,sign", [2]string{"ed25519", "sign"})
	secretKey, keyring := k.export(t, "--export-secret-keys"), k.export(t, "--export")
	for _, fingerprint := range k.fingerprints {
		i := newImport(t, k, secretKey)
		if got, err := i.run(t, "--fingerprint", strings.ToLower(fingerprint)); err != nil || got != fingerprint+"\n" {
			t.Fatalf("got %q, %v, want %s", got, err, fingerprint)
		}
		acceptedBy(t, keyring, fingerprint, i.sign(t, []byte("data")))
	}
}

func TestAnotherCertificateOrKeyIsNotReplaced(t *testing.T) {
	k := newOldKey(t, "", "ed25519", "sign")
	i := newImport(t, k, k.export(t, "--export-secret-keys"))
	if _, err := i.run(t, "--key", "artifacts"); err == nil || !strings.Contains(err.Error(), "choose another id") {
		t.Errorf("id of another key: got %v", err)
	}
	i.isUntouched(t)
	write(t, i.out, "the only copy")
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
	k := newOldKey(t, "", "ed25519", "sign")
	for name, fault := range map[string]func(*http.Request) *nethsmtest.Fault{
		"refused by the device": on(http.MethodPut, "/keys/old", nethsmtest.Fault{Status: http.StatusBadRequest}),
		"answer lost":           on(http.MethodPut, "/keys/old", nethsmtest.Fault{DropAnswer: true}),
		"public key not read":   on(http.MethodGet, "/public.pem", nethsmtest.Fault{Status: http.StatusServiceUnavailable}),
		"wrong signature":       on(http.MethodPost, "/sign", nethsmtest.Fault{CorruptSignature: true}),
	} {
		t.Run(name, func(t *testing.T) {
			i := newImport(t, k, k.export(t, "--export-secret-keys"))
			i.device.SetFault(fault)
			if _, err := i.run(t); err == nil {
				t.Error("got no error")
			}
			if _, err := os.Stat(i.out); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("certificate: got %v, want none", err)
			}
			i.device.SetFault(nil)
			if got, err := i.run(t); err != nil || got != k.fingerprints[0]+"\n" {
				t.Errorf("once more: got %q, %v", got, err)
			}
			i.sign(t, []byte("data"))
		})
	}
}

func TestADeviceThatKeepsAnotherKeyIsFoundOut(t *testing.T) {
	k := newOldKey(t, "", "ed25519", "sign")
	i := newImport(t, k, k.export(t, "--export-secret-keys"))
	i.device.SetFault(on(http.MethodPut, "/keys/old", nethsmtest.Fault{OtherKey: true}))
	if _, err := i.run(t); err == nil || !strings.Contains(err.Error(), "a different key from the imported one") {
		t.Errorf("got %v", err)
	}
	if n := signatures(i.device); n != 0 {
		t.Errorf("the device signed %d times, want never", n)
	}
	if _, err := os.Stat(i.out); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("certificate: got %v, want none", err)
	}
}

func TestPassphrasesAreAskedForOnTheTerminal(t *testing.T) {
	k := newOldKey(t, keyPassphrase, "ed25519", "sign")
	secretKey := k.export(t, "--export-secret-keys")
	_, settings := hsm(t)
	testscript.Run(t, testscript.Params{Dir: "testdata", RequireExplicitExec: true, Setup: func(env *testscript.Env) error {
		env.Setenv("SECRET_KEY", secretKey)
		env.Setenv("SETTINGS", settings)
		env.Setenv("CREDENTIALS_DIRECTORY", os.Getenv("CREDENTIALS_DIRECTORY"))
		return nil
	}})
}
