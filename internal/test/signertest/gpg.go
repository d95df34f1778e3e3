package signertest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// KeyPassphrase is the passphrase for tests that need a protected gpg key.
const KeyPassphrase = "correct horse battery"

// Tool runs the program name with GNUPGHOME set to home, and returns its combined output.
// If the program is missing, the test fails with advice to install the Debian package pkg.
func Tool(t *testing.T, pkg, home, name string, arguments ...string) (string, error) {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%s is missing: install the Debian package %s", name, pkg)
	}
	cmd := exec.CommandContext(t.Context(), path, arguments...)
	cmd.Env = append(os.Environ(), "GNUPGHOME="+home, "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// GPGHome makes a directory for gpg, with a path that is short enough for its sockets.
func GPGHome(t *testing.T) string {
	t.Helper()
	home, err := os.MkdirTemp("/tmp", "pgp") //nolint:usetesting // t.TempDir is too long for a socket
	testkit.Check(t, err)
	// Without this setting, gpg-agent takes seconds to calibrate its passphrase hashing.
	Write(t, filepath.Join(home, "gpg-agent.conf"), "s2k-count 65536\n")
	Write(t, filepath.Join(home, "gpg.conf"), "disable-dirmngr\n")
	t.Cleanup(func() {
		kill := exec.Command("gpgconf", "--kill", "all") // t.Context is over by now
		kill.Env = append(os.Environ(), "GNUPGHOME="+home)
		if out, err := kill.CombinedOutput(); err != nil {
			t.Errorf("ending gpg-agent: %v\n%s", err, out)
		}
		if err := os.RemoveAll(home); err != nil {
			t.Error(err)
		}
	})
	return home
}

// GPG runs gpg, which must succeed.
func GPG(t *testing.T, home string, arguments ...string) string {
	t.Helper()
	out, err := Tool(t, "gpg", home, "gpg", append([]string{"--batch", "--no-tty", "--status-fd", "1", "--pinentry-mode", "loopback"}, arguments...)...)
	if err != nil {
		t.Fatalf("gpg %v: %v\n%s", arguments, err, out)
	}
	return out
}

// OldKey is an existing gpg key that users already trust. Home is the gpg directory that
// holds it. Fingerprints lists the primary key first, then the subkeys.
type OldKey struct {
	Home, Passphrase string
	Fingerprints     []string
}

// NewOldKey generates a key with gpg. Each of subkeys is a pair of algorithm and usage.
func NewOldKey(t *testing.T, passphrase, algorithm, usage string, subkeys ...[2]string) OldKey {
	t.Helper()
	k := OldKey{Home: GPGHome(t), Passphrase: passphrase}
	GPG(t, k.Home, "--passphrase", passphrase, "--quick-generate-key", "Old <old@example.org>", algorithm, usage, "1y")
	k.ReloadFingerprints(t)
	for _, s := range subkeys {
		GPG(t, k.Home, "--passphrase", passphrase, "--quick-add-key", k.Fingerprints[0], s[0], s[1], "1y")
	}
	k.ReloadFingerprints(t)
	return k
}

// ReloadFingerprints reads k.Fingerprints from gpg again.
func (k *OldKey) ReloadFingerprints(t *testing.T) {
	t.Helper()
	k.Fingerprints = nil
	for line := range strings.Lines(GPG(t, k.Home, "--with-colons", "--list-keys")) {
		if fields := strings.Split(line, ":"); fields[0] == "fpr" {
			// The tenth field of an fpr record is the fingerprint.
			k.Fingerprints = append(k.Fingerprints, fields[9])
		}
	}
}

// Export runs gpg with arguments, such as --export, on the key, and returns the path of the
// output file.
func (k OldKey) Export(t *testing.T, arguments ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "exported")
	GPG(t, k.Home, append([]string{"--passphrase", k.Passphrase, "--output", path}, append(arguments, k.Fingerprints[0])...)...)
	testkit.Check(t, os.Chmod(path, 0o600))
	return path
}

// Revocation returns a file with the revocation certificate that gpg made with the key.
func (k OldKey) Revocation(t *testing.T) string {
	t.Helper()
	// gpg puts a colon before the armor header, so that nobody imports the revocation by
	// accident.
	_, armored, _ := strings.Cut(Content(filepath.Join(k.Home, "openpgp-revocs.d", k.Fingerprints[0]+".rev")), "\n:")
	file := filepath.Join(t.TempDir(), "revocation.asc")
	Write(t, file, armored)
	return file
}

// RevokeSubkey revokes the n-th subkey, counting from 1.
func (k OldKey) RevokeSubkey(t *testing.T, n int) {
	t.Helper()
	answers := filepath.Join(t.TempDir(), "answers")
	// The answers select the subkey, confirm, give reason 1 (compromised) with no
	// description, confirm and save.
	Write(t, answers, fmt.Sprintf("key %d\nrevkey\ny\n1\n\ny\nsave\n", n))
	GPG(t, k.Home, "--command-file", answers, "--edit-key", k.Fingerprints[0])
}
