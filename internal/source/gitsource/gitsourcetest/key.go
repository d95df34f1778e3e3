package gitsourcetest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Key signs tags.
type Key struct {
	// PublicFile is the path of a file with the content Public: a .pub file, or the output of
	// gpg --export --armor.
	PublicFile string
	Public     []byte
	// Fingerprint is as ssh-keygen or gpg print it.
	Fingerprint string

	// format and signer are the values of gpg.format and --local-user for git tag.
	format, signer string
	env            []string
	t              testing.TB
}

// NewSSHKey makes a key with ssh-keygen. args replace "-t ed25519".
func NewSSHKey(t testing.TB, args ...string) *Key {
	t.Helper()
	if len(args) == 0 {
		args = []string{"-t", "ed25519"}
	}
	secret := filepath.Join(t.TempDir(), "id")
	run(t, nil, "", "ssh-keygen", slices.Concat(args, []string{"-q", "-N", "", "-C", "developer@example.org", "-f", secret})...)
	k := &Key{PublicFile: secret + ".pub", format: "ssh", signer: secret, env: []string{"SSH_AUTH_SOCK="}, t: t}
	k.Fingerprint = strings.Fields(string(run(t, nil, "", "ssh-keygen", "-l", "-f", k.PublicFile)))[1]
	var err error
	if k.Public, err = os.ReadFile(k.PublicFile); err != nil {
		t.Fatal(err)
	}
	return k
}

// NewOpenPGPKey makes a key with gpg, in a keyring of its own, dated 2020-01-01. args replace the
// algorithm, usage and expiry "ed25519 sign never" of gpg --quick-generate-key.
func NewOpenPGPKey(t testing.TB, args ...string) *Key {
	t.Helper()
	if len(args) == 0 {
		args = []string{"ed25519", "sign", "never"}
	}
	home, err := os.MkdirTemp("", "gpg") //nolint:usetesting // the path of gpg-agent's socket must be short
	testkit.Check(t, err)
	k := &Key{PublicFile: filepath.Join(home, "public.asc"), format: "openpgp", env: []string{"GNUPGHOME=" + home}, t: t}
	t.Cleanup(func() {
		run(t, k.env, "", "gpgconf", "--kill", "gpg-agent")
		_ = os.RemoveAll(home) // the agent may still be removing its sockets
	})
	k.Configure("faked-system-time 20200101T000000!")
	k.GPG("", append([]string{"--quick-generate-key", "Developer <developer@example.org>"}, args...)...)
	_, rest, _ := strings.Cut(k.GPG("", "--with-colons", "--list-keys"), "\nfpr:::::::::")
	k.Fingerprint, _, _ = strings.Cut(rest, ":")
	k.signer = k.Fingerprint
	k.Configure()
	k.Export()
	return k
}

// Configure rewrites the gpg.conf of an OpenPGP key with the default settings followed by
// lines.
func (k *Key) Configure(lines ...string) {
	k.t.Helper()
	text := "disable-dirmngr\nno-auto-check-trustdb\nno-tty\npinentry-mode loopback\n" + strings.Join(lines, "\n") + "\n"
	testkit.Check(k.t, os.WriteFile(filepath.Join(filepath.Dir(k.PublicFile), "gpg.conf"), []byte(text), 0o600))
}

// GPG runs gpg with the keyring of an OpenPGP key, and returns its output.
func (k *Key) GPG(input string, args ...string) string {
	k.t.Helper()
	return string(run(k.t, k.env, input, "gpg", append([]string{"--batch", "--passphrase", ""}, args...)...))
}

// Export updates Public and PublicFile after an OpenPGP key has changed.
func (k *Key) Export() {
	k.t.Helper()
	k.Public = []byte(k.GPG("", "--export", "--armor", k.Fingerprint))
	testkit.Check(k.t, os.WriteFile(k.PublicFile, k.Public, 0o600))
}
