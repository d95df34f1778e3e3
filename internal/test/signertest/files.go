// Package signertest has the devices, files and keys of gpg that the tests of reprosign-signer
// and of package signerd share.
package signertest

import (
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Write writes a file that only its owner can read.
func Write(t *testing.T, path, text string) {
	t.Helper()
	testkit.Check(t, os.WriteFile(path, []byte(text), 0o600))
}

// Content returns what a file contains.
func Content(file string) string { return string(testkit.Must(os.ReadFile(file))) }

// Certificate reads an OpenPGP certificate.
func Certificate(file string) signingkey.Certificate { return testkit.Must(signingkey.Read(file)) }

// WantText checks that a text contains all wanted ones.
func WantText(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, text := range wanted {
		if !strings.Contains(got, text) {
			t.Errorf("%q is missing in:\n%s", text, got)
		}
	}
}
