package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// keyPassphrase protects the keys that gpg makes here with one.
const keyPassphrase = "correct horse battery"

// tool runs a program of a Debian package.
func tool(t *testing.T, pkg, home, name string, arguments ...string) (string, error) {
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

// gpgHome makes a directory for gpg, with a path that is short enough for its sockets.
func gpgHome(t *testing.T) string {
	t.Helper()
	home, err := os.MkdirTemp("/tmp", "pgp") //nolint:usetesting // t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	// Without it the agent takes seconds to find out how long to hash passphrases.
	write(t, filepath.Join(home, "gpg-agent.conf"), "s2k-count 65536\n")
	write(t, filepath.Join(home, "gpg.conf"), "disable-dirmngr\n")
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

func gpg(t *testing.T, home string, arguments ...string) string {
	t.Helper()
	out, err := tool(t, "gpg", home, "gpg", append([]string{"--batch", "--no-tty", "--status-fd", "1", "--pinentry-mode", "loopback"}, arguments...)...)
	if err != nil {
		t.Fatalf("gpg %v: %v\n%s", arguments, err, out)
	}
	return out
}

// oldKey is a key that users trust already: gpg's directory, where it lies, and
// the fingerprints of primary key and subkeys.
type oldKey struct {
	home, passphrase string
	fingerprints     []string
}

// newOldKey has gpg make a key, with subkeys given as algorithm and usage.
func newOldKey(t *testing.T, passphrase, algorithm, usage string, subkeys ...[2]string) oldKey {
	t.Helper()
	k := oldKey{home: gpgHome(t), passphrase: passphrase}
	gpg(t, k.home, "--passphrase", passphrase, "--quick-generate-key", "Old <old@example.org>", algorithm, usage, "1y")
	k.find(t)
	for _, s := range subkeys {
		gpg(t, k.home, "--passphrase", passphrase, "--quick-add-key", k.fingerprints[0], s[0], s[1], "1y")
	}
	k.find(t)
	return k
}

func (k *oldKey) find(t *testing.T) {
	t.Helper()
	k.fingerprints = nil
	for line := range strings.Lines(gpg(t, k.home, "--with-colons", "--list-keys")) {
		if fields := strings.Split(line, ":"); fields[0] == "fpr" {
			k.fingerprints = append(k.fingerprints, fields[9])
		}
	}
}

// export returns a new file with what gpg writes for the key.
func (k oldKey) export(t *testing.T, arguments ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "exported")
	gpg(t, k.home, append([]string{"--passphrase", k.passphrase, "--output", path}, append(arguments, k.fingerprints[0])...)...)
	if err := os.Chmod(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
