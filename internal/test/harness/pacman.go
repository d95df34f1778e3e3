package harness

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Pacman is a user's machine on which pacman has its default paths, so that hooks run as they do
// on Arch Linux. Dir is its root directory, in which /usr/bin and /usr/lib are read-only. It shares
// the network of the test.
type Pacman struct {
	Workspace

	System string   // the root directory that supplies its programs
	Shared []string // host paths that are mounted read-only at the same location
}

// NewPacman returns a machine without repositories.
func NewPacman(t *testing.T) *Pacman {
	t.Helper()
	testkit.Require(t, testkit.Capabilities)
	p := &Pacman{System: "/"}
	p.Dir = t.TempDir()
	p.Environ = []string{"PATH=/usr/local/bin:/usr/bin", "HOME=/root", "LC_ALL=C"}
	for _, dir := range []string{"root", "tmp", "usr/local/bin", "var/cache/pacman/pkg", "var/lib/pacman", "var/log"} {
		testkit.Check(t, os.MkdirAll(filepath.Join(p.Dir, dir), 0o755))
	}
	for _, dir := range []string{"bin", "lib", "lib64"} {
		testkit.Check(t, os.Symlink("usr/"+dir, filepath.Join(p.Dir, dir)))
	}
	p.Write(t, "etc/passwd", "root:x:0:0::/root:/bin/sh\nalpm:x:970:970::/:/bin/false\n")
	p.Configure(t, "")
	return p
}

// Configure replaces pacman.conf. The text continues the section [options]. A repository without
// a SigLevel of its own needs no signatures.
func (p *Pacman) Configure(t *testing.T, text string) {
	t.Helper()
	p.Write(t, "etc/pacman.conf", "[options]\nArchitecture = x86_64\nSigLevel = Never\n"+text)
}

// keyringHome is the directory of pacman's keyring.
const keyringHome = "/etc/pacman.d/gnupg"

// Trust imports certificates into pacman's keyring and configures them as its trusted keys.
// files maps each fingerprint to the path of the certificate.
func (p *Pacman) Trust(t *testing.T, files map[string]string) {
	t.Helper()
	options := []byte("disable-dirmngr\nno-autostart\n")
	var certificates []byte
	for fingerprint, file := range files {
		options = append(options, "trusted-key "+fingerprint+"\n"...)
		certificates = append(certificates, testkit.Must(os.ReadFile(file))...)
	}
	p.Write(t, keyringHome+"/gpg.conf", string(options))
	p.Write(t, keyringHome+"/pubring.gpg", "") // pacman looks for this file
	p.Write(t, "root/certificate.asc", string(certificates))
	p.Run(t, 0, "gpg", "--homedir", keyringHome, "--batch", "--import", "/root/certificate.asc")
	p.Run(t, 0, "gpg", "--homedir", keyringHome, "--batch", "--check-trustdb")
}

// Run runs a program as root on the machine, in /, and fails the test unless it exits with
// status.
func (p *Pacman) Run(t *testing.T, status int, args ...string) string {
	t.Helper()
	return p.Workspace.Run(t, status, p.Enter(args...)...)
}

// Enter returns the command that runs a program on the machine.
func (p *Pacman) Enter(args ...string) []string {
	enter := []string{"bwrap", "--die-with-parent", "--unshare-pid", "--bind", p.Dir, "/", "--proc", "/proc", "--dev", "/dev", "--chdir", "/"}
	if !testkit.Root.Granted() {
		enter = append(enter, "--unshare-user", "--uid", "0", "--gid", "0", "--cap-add", "ALL")
	}
	for _, dir := range []string{"/usr/bin", "/usr/lib", "/usr/lib64"} {
		enter = append(enter, "--ro-bind-try", filepath.Join(p.System, dir), dir)
	}
	for _, path := range p.Shared {
		enter = append(enter, "--ro-bind", path, path)
	}
	return append(enter, args...)
}
