//go:build long

package openpgp_test

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// Each case is a key as repositories have them.
func TestLongSecretKeysOfGPGSignForTheCertificateThatGPGExports(t *testing.T) {
	home := gpgHome(t)
	for _, test := range []struct {
		name, passphrase, algorithm, usage string
		subkeys                            [][2]string
		signs                              int // place of the key that is looked at
	}{
		{"Ed25519", "", "ed25519", "sign", nil, 0},
		{"Ed25519 with a passphrase", secretPassphrase, "ed25519", "cert,sign", nil, 0},
		{"RSA-2048 beside an encryption subkey", secretPassphrase, "rsa2048", "sign", [][2]string{{"cv25519", "encr"}}, 0},
		{"RSA-3072 that may do everything", "", "rsa3072", "sign,encr,auth", nil, 0},
		{"signing subkey among others", secretPassphrase, "ed25519", "cert", [][2]string{{"cv25519", "encr"}, {"rsa4096", "sign"}}, 2},
		{"signing subkey of a primary that signs", "", "ed25519", "sign,auth", [][2]string{{"ed25519", "sign"}}, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			all := gpgKey(t, home, test.passphrase, test.algorithm, test.usage, test.subkeys...)
			for _, armor := range []bool{false, true} {
				args := []string{"--export-secret-keys", all[0]}
				if armor {
					args = append([]string{"--armor"}, args...)
				}
				data := export(t, home, args...)
				if armor {
					data = bytes.ReplaceAll(data, []byte("\n"), []byte("\r\n"))
				}
				k := parseSecretKeys(t, data)[test.signs]
				if k.Unfit != nil || k.Fingerprint != all[test.signs] || k.Locked != (test.passphrase != "") {
					t.Fatalf("got %+v, want %s, locked %t", k, all[test.signs], test.passphrase != "")
				}
				c := k.Certificate
				if want := export(t, home, "--export", all[test.signs]+"!"); !bytes.Equal(c.Binary(), want) {
					t.Errorf("the certificate is not the one that gpg exports:\n%x\n%x", c.Binary(), want)
				}
				if err := c.CheckRPM(); err != nil {
					t.Error(err)
				}
				var used crypto.Signer
				err := k.Use([]byte(test.passphrase), func(private crypto.Signer) error {
					used = private
					signature, err := openpgp.SignBytes(c, private, []byte("data"), openpgp.Options{Created: time.Now().Truncate(time.Second), Notations: fixedOptions.Notations})
					if err != nil {
						return err
					}
					acceptedByTools(t, c, signature, []byte("data"))
					if k, ok := c.SigningKey().(*rsa.PublicKey); ok && k.Size() < openpgp.RSABits/8 {
						_, err := openpgp.Verify(c, longer(t, signature, k.Size()), strings.NewReader("data"))
						if !errors.Is(err, openpgp.ErrBadSignature) {
							t.Errorf("integer longer than the key: got %v, want ErrBadSignature", err)
						}
					}
					return nil
				})
				if err != nil {
					t.Error(err)
				}
				isOverwritten(t, used)
				k.Forget()
				if err := k.Use([]byte(test.passphrase), func(crypto.Signer) error { return nil }); err == nil {
					t.Error("a forgotten key can be used")
				}
			}
		})
	}
}
