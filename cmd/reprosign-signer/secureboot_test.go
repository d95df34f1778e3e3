package main

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
		signertest.WithRSAKey(t, test.table+" = [{file = 'first', key = 'boot'}]")
		_, err := test.second(t, "boot", "second") // while the file is missing
		signertest.WantText(t, fmt.Sprint(err), "signs nothing else")
		if _, err := test.first(t, "boot", "first"); err != nil {
			t.Fatal(err)
		}
		_, err = test.second(t, "alias", "second")
		signertest.WantText(t, fmt.Sprint(err), "signs nothing else")
		if recorded, err := signingkey.State(".").Recorded(); err != nil || !maps.Equal(recorded, map[string]int{"boot": test.signatures}) {
			t.Errorf("%s: recorded are %v, %v", test.table, recorded, err)
		}
	}
}

func TestACertificateForSecureBootIsNotExtended(t *testing.T) {
	signertest.WithRSAKey(t, "secure_boot = [{file = 'boot.crt', key = 'boot'}]")
	testkit.Must(certifyX509(t, "boot", "boot.crt"))
	_, err := command(t, "key", "extend", "boot.crt", "--config", "signer.toml", "--until", inYears(5))
	signertest.WantText(t, fmt.Sprint(err), "X.509, not OpenPGP")
}
