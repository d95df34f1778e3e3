package localbuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/process"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// openSandbox opens the strongest sandbox that works here.
func (m *machine) openSandbox(ctx context.Context) (err error) {
	cfg := sandbox.Config{Level: sandbox.Auto, WorkDir: filepath.Join(m.dir, workDir)}
	m.box, err = sandbox.Open(ctx, cfg)
	if errors.Is(err, sandbox.ErrInsecure) && os.Geteuid() == 0 {
		// Without namespaces, the build's uid must reach its directory, and root's home is closed to it.
		if m.sharedWork, err = os.MkdirTemp("/var/tmp", "reprosign-build-"); err != nil {
			return err
		}
		if err := os.Chmod(m.sharedWork, 0o711); err != nil { //nolint:gosec // others may pass, and not list
			return err
		}
		cfg.WorkDir = m.sharedWork
		m.box, err = sandbox.Open(ctx, cfg)
	}
	if errors.Is(err, sandbox.ErrInsecure) {
		// That error speaks of an agent's settings, so only its reasons are shown.
		reasons := strings.TrimPrefix(err.Error(), sandbox.ErrInsecure.Error()+": ")
		return failure.Advise(fmt.Errorf("builds cannot be isolated on this machine: %s", strings.TrimSpace(reasons)), "%s", thisHost().namespaceAdvice())
	}
	if err == nil && m.box.Level() == attest.IsolationUID {
		m.Progress.Warnf("namespaces are unavailable, so the builds can use the network, which the rebuilders' builds cannot")
	}
	return err
}

// checkRoots says what this machine lacks to install a build environment.
func (m *machine) checkRoots(ctx context.Context) error {
	err := m.box.CheckRoots(ctx)
	if !errors.Is(err, sandbox.ErrNoRoots) {
		return err
	}
	const cannot = "build environments cannot be installed on this machine"
	h := thisHost()
	var advice string
	switch {
	case m.box.Level() == attest.IsolationUID:
		err, advice = fmt.Errorf("%s: they require namespaces: %w", cannot, m.box.Report().Err()), h.namespaceAdvice()
	case m.box.Level() == attest.IsolationUserns && h.subordinateAdvice() != "":
		err, advice = fmt.Errorf("%s: they require subordinate user and group ids", cannot), h.subordinateAdvice()
	default:
		return errors.New(strings.Replace(err.Error(), sandbox.ErrNoRoots.Error(), cannot, 1))
	}
	err = failure.Advise(err, "or give --no-environment for the tools of this machine, unless the build file names an image")
	return failure.Advise(err, "%s", advice)
}

// host is what advice on isolation depends on.
type host struct {
	user user.User
	has  func(program string) bool
	read func(file string) string // empty if it cannot be read
}

func thisHost() host {
	h := host{
		has: func(program string) bool { return process.Find(program) != "" },
		read: func(file string) string {
			data, _ := os.ReadFile(file)
			return strings.TrimSpace(string(data))
		},
	}
	if u, err := user.Current(); err == nil {
		h.user = *u
	}
	return h
}

// namespaceAdvice names the likeliest reason why bubblewrap does not work.
func (h host) namespaceAdvice() string {
	ordinary := h.user.Uid != "0"
	switch {
	case !h.has("bwrap"):
		return "install the package bubblewrap"
	case ordinary && h.read("/proc/sys/kernel/apparmor_restrict_unprivileged_userns") == "1":
		return "AppArmor restricts user namespaces: run this command with sudo, " +
			"or lift the restriction for all programs with sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0"
	case ordinary && h.read("/proc/sys/kernel/unprivileged_userns_clone") == "0":
		return "user namespaces are turned off: run this command with sudo, or sudo sysctl kernel.unprivileged_userns_clone=1"
	case ordinary && h.read("/proc/sys/user/max_user_namespaces") == "0":
		return "user namespaces are turned off: run this command with sudo, or sudo sysctl user.max_user_namespaces=10000"
	}
	return "bubblewrap 0.8 or later must be allowed to create namespaces; a container usually has to be privileged for that"
}

// subordinateAdvice says why the user has no subordinate ids. It is empty if nothing is missing.
func (h host) subordinateAdvice() string {
	switch {
	case !h.has("newuidmap") || !h.has("newgidmap"):
		return "install the programs newuidmap and newgidmap (package uidmap on Debian and Ubuntu)"
	case !h.listedIn("/etc/subuid") || !h.listedIn("/etc/subgid"):
		return "add a range that /etc/subuid and /etc/subgid give to nobody else, for example: " +
			"sudo usermod --add-subuids 1000000-1065535 --add-subgids 1000000-1065535 " + h.user.Username
	}
	return ""
}

func (h host) listedIn(file string) bool {
	lines := "\n" + h.read(file)
	return strings.Contains(lines, "\n"+h.user.Username+":") || strings.Contains(lines, "\n"+h.user.Uid+":")
}
