package main

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/key/keytest"
)

// withRSAKey writes the settings of a signer whose device has one RSA key under the ids boot and
// alias, and enters their directory.
func withRSAKey(t *testing.T, tables string) {
	t.Helper()
	t.Chdir(t.TempDir())
	write(t, "boot.pem", string(keytest.RSA4096PEM))
	write(t, "alias.pem", string(keytest.RSA4096PEM))
	write(t, "signer.toml", "state = '.'\nsoftkey = {directory = '.', insecure = true}\n"+tables)
}

func certifyX509(t *testing.T, id, out string) (fingerprint string, err error) {
	t.Helper()
	fingerprint, err = command(t, "certify-secure-boot", "--config", "signer.toml", "--key", id, "--subject", "Example", "--out", out)
	return strings.TrimSpace(fingerprint), err
}

func certifyOpenPGP(t *testing.T, id, out string) (fingerprint string, err error) {
	t.Helper()
	return command(t, "certify", "--config", "signer.toml", "--key", id, "--user-id", "Example", "--out", out)
}

func TestAKeyGetsCertificatesOfOnlyOneKindUnderAnyID(t *testing.T) {
	for _, test := range []struct {
		table         string
		first, second func(t *testing.T, id, out string) (string, error)
		signatures    int
	}{
		{"secure_boot", certifyX509, certifyOpenPGP, 1},
		{"certificate", certifyOpenPGP, certifyX509, 2},
	} {
		withRSAKey(t, test.table+" = [{file = 'first', key = 'boot'}]")
		_, err := test.second(t, "boot", "second") // while the file is missing
		wantText(t, fmt.Sprint(err), "signs nothing else")
		if _, err := test.first(t, "boot", "first"); err != nil {
			t.Fatal(err)
		}
		_, err = test.second(t, "alias", "second")
		wantText(t, fmt.Sprint(err), "signs nothing else")
		if recorded, err := signingkey.State(".").Recorded(); err != nil || !maps.Equal(recorded, map[string]int{"boot": test.signatures}) {
			t.Errorf("%s: recorded are %v, %v", test.table, recorded, err)
		}
	}
}

func TestACertificateForSecureBootIsLoadedOnceAndCounted(t *testing.T) {
	withRSAKey(t, "secure_boot = [{file = 'absent.crt', key = 'boot'}, {file = 'boot.crt', key = 'boot'}]")
	fingerprint, err := certifyX509(t, "boot", "boot.crt")
	if err != nil {
		t.Fatal(err)
	}
	m, err := openMachine("signer.toml", nil, io.Discard)
	if err == nil {
		err = m.connect()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer m.close()
	held, log := 0, slog.New(slog.DiscardHandler)
	l := loader{device: m.device, log: log, counts: newDeviceCounts(t.Context(), m.device, ".", nil, log)}
	l.holdSecureBoot = func(*authenticode.Certificate, key.SHA256Key) error { held++; return nil }
	for range 2 {
		wantText(t, fmt.Sprint(l.loadAll(t.Context(), m.settings)), "absent.crt")
	}
	if held != 1 || l.counts.keyOf(fingerprint) != "boot" {
		t.Errorf("it was loaded %d times, and is counted for key %q", held, l.counts.keyOf(fingerprint))
	}

	p := &policy.Policy{Suites: []policy.Suite{{Name: "stable", SecureBoot: []string{fingerprint}}}}
	for id, want := range map[string]health.Level{"boot": health.OK, "deleted": health.Problem} {
		uses := signingkey.Uses{SecureBoot: []signingkey.Key{{File: "boot.crt", ID: id}}}
		if found := (&examiner{device: m.device}).secureBoot(t.Context(), p, uses, true); health.Worst(found) != want {
			t.Errorf("key %s: got %v, want %v", id, found, want)
		}
	}
	_, err = command(t, "key", "extend", "boot.crt", "--config", "signer.toml", "--until", inYears(5))
	wantText(t, fmt.Sprint(err), "X.509, not OpenPGP")
}
