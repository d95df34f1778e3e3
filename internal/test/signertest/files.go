// Package signertest provides the devices, files and gpg keys that the tests of
// reprosign-signer and of package signerd share.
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

// Content returns the content of file. It panics if the file cannot be read.
func Content(file string) string { return string(testkit.Must(os.ReadFile(file))) }

// Certificate reads an OpenPGP certificate.
func Certificate(file string) signingkey.Certificate { return testkit.Must(signingkey.Read(file)) }

// WantText checks that got contains each of wanted.
func WantText(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, text := range wanted {
		if !strings.Contains(got, text) {
			t.Errorf("%q is missing in:\n%s", text, got)
		}
	}
}
