//go:build e2e

package signingkey_test

import (
	"bytes"
	"context"
	"crypto"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EAKeyIsImportedWithThePassphraseFileThatGPGTakes(t *testing.T) {
	home := testkit.Must(os.MkdirTemp("/tmp", "gpg")) //nolint:usetesting // the path of t.TempDir is too long for a socket
	t.Cleanup(func() {
		testkit.Check(t, exec.Command("gpgconf", "--homedir", home, "--kill", "all").Run(), os.RemoveAll(home))
	})
	write := func(name string, data []byte) string {
		path := filepath.Join(home, name)
		testkit.Check(t, os.WriteFile(path, data, 0o600))
		return path
	}
	write("gpg.conf", []byte("batch\ndisable-dirmngr\npinentry-mode loopback\n"))
	write("gpg-agent.conf", []byte("s2k-count 65536\n"))
	for name, saved := range map[string]string{
		"windows": "\ufeffsecret\r\n", "blank": "secret \n\n", "notes": "secret\nlogin: ann\n", "wide": "\xff\xfes\x00e\x00\n\x00", "latin": "s\xe9cret\n",
	} {
		file := write("passphrase", []byte(saved))
		gpg := func(args ...string) []byte {
			return testkit.Must(exec.Command("gpg", append([]string{"--homedir", home, "--passphrase-file", file}, args...)...).Output())
		}
		gpg("--quick-generate-key", name, "ed25519")
		pasted := bytes.ReplaceAll(gpg("--armor", "--export-secret-keys", name), []byte("\n"), []byte("\r\n  "))
		k := testkit.Must(signingkey.ReadExisting(signingkey.ExistingSource{
			File:       write("key", append([]byte("\ufeff"), pasted...)),
			Passphrase: func(context.Context, string) ([]byte, error) { return config.ReadPassphraseFile(file) },
		}))
		if err := k.Use(t.Context(), func(crypto.Signer) error { return nil }); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
