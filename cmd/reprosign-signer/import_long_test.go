//go:build long

package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongOldUsersAcceptWhatAnImportedKeySigns(t *testing.T) {
	for name, test := range map[string]struct {
		key    signertest.OldKey
		export []string
		signs  int  // place of the key that signs
		crlf   bool // the file went through Windows
	}{
		"Ed25519 with a passphrase, armored": {signertest.NewOldKey(t, signertest.KeyPassphrase, "ed25519", "sign"), []string{"--armor", "--export-secret-keys"}, 0, true},
		"RSA-4096 beside an encryption key":  {signertest.NewOldKey(t, "", "rsa4096", "sign", [2]string{"cv25519", "encr"}), []string{"--export-secret-keys"}, 0, false},
		"subkey of an offline primary":       {signertest.NewOldKey(t, "", "ed25519", "cert,sign", [2]string{"ed25519", "sign"}), []string{"--export-secret-subkeys"}, 1, false},
		"RSA-3072 subkey with a passphrase":  {signertest.NewOldKey(t, signertest.KeyPassphrase, "ed25519", "cert", [2]string{"rsa3072", "sign"}), []string{"--export-secret-keys"}, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			keyring := test.key.Export(t, "--export")
			secretKey := test.key.Export(t, test.export...)
			if test.crlf {
				data, err := os.ReadFile(secretKey)
				testkit.Check(t, err)
				signertest.Write(t, secretKey, strings.ReplaceAll(string(data), "\n", "\r\n"))
			}
			i := newImport(t, test.key, secretKey)
			fingerprint, err := i.run(t)
			testkit.Check(t, err)
			want := test.key.Fingerprints[test.signs]
			if fingerprint != want+"\n" {
				t.Errorf("standard output: got %q, want %s", fingerprint, want)
			}
			acceptedBy(t, keyring, want, i.sign(t, []byte("data")))

			certificate, err := os.ReadFile(i.out)
			testkit.Check(t, err)
			made := signertest.Signatures(i.device)
			if _, err := i.run(t); err != nil {
				t.Errorf("once more: %v", err)
			}
			if again, err := os.ReadFile(i.out); err != nil || !bytes.Equal(again, certificate) || signertest.Signatures(i.device) != made {
				t.Errorf("once more: %d signatures instead of %d, certificate %s, %v", signertest.Signatures(i.device), made, again, err)
			}
		})
	}
}
