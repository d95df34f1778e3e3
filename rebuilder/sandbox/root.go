package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/rebuilder/sandbox/bubblewrap"
)

// ErrNoRoots means that commands cannot have a root directory of their own here.
var ErrNoRoots = errors.New("build environments cannot be installed on this machine")

// errNoNamespaces is an [ErrNoRoots].
var errNoNamespaces = fmt.Errorf("%w: they require namespaces", ErrNoRoots)

// rootTools are the paths at which a root directory of installed packages must have the
// programs that start a command.
var rootTools = tools{setpriv: "/usr/bin/setpriv", prlimit: "/usr/bin/prlimit", env: "/usr/bin/env"}

// ownDirs are the top-level directories that a build does not get from its root directory.
var ownDirs = []string{"dev", "proc", "run", "sys", "tmp"}

// The capabilities with which bubblewrap starts the first program, for each kind of command
// in a root directory (see [Slot.inRoot]). A build drops them before it begins. An
// installation keeps them, to create files of other users. Only CAP_SYS_ADMIN reaches
// beyond the root directory, and only programs of the host get it.
var (
	userCaps    = []string{"CAP_SETUID", "CAP_SETGID", "CAP_SETPCAP"}
	imageCaps   = append([]string{"CAP_SYS_CHROOT"}, userCaps...)
	uniformCaps = append([]string{"CAP_SYS_ADMIN"}, userCaps...)
	installCaps = append([]string{"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_FSETID", "CAP_KILL", "CAP_SETFCAP", "CAP_SYS_CHROOT"}, userCaps...)
)

// inRoot returns the start of the command line for a command that has spec.Root as its root
// directory: the part that sets up namespaces, capabilities and mounts, before the
// command's resource limits.
//
// There are three cases:
//
//   - An installation of packages (spec.Install) gets spec.Root writable at /.
//   - For a container image, or a build that must look the same on every machine
//     (spec.Uniform), spec.Root is mounted at imageDir. Programs of the host enter it later
//     ([Slot.enterImage]).
//   - Other builds get spec.Root read-only at /, and drop privileges with the setpriv in
//     it.
func (s *Slot) inRoot(spec Spec) ([]string, error) {
	if !namespaces(s.box.level) {
		return nil, fmt.Errorf("isolation level %v: %w", s.box.level, errNoNamespaces)
	}
	if err := CheckLayout(spec.Root, spec.InMemory...); err != nil {
		return nil, err
	}
	var argv []string
	if s.box.level == attest.IsolationUserns {
		// Forbid further user namespaces, as bubblewrap's --disable-userns does. A build
		// does not need them, but could attack the kernel with them.
		maxNamespaces := "0"
		if spec.Uniform {
			maxNamespaces = "1" // the namespace that the command runs in
		}
		argv = bubblewrap.AsRoot("/bin/sh", "-c", "echo "+maxNamespaces+` >/proc/sys/user/max_user_namespaces && exec "$@"`, "sh")
	}
	argv = append(argv, s.newNamespaces(spec)...)
	argv = append(argv, "--cap-drop", "ALL")
	capabilities := userCaps
	switch {
	case spec.Install:
		capabilities = installCaps
	case spec.Uniform:
		capabilities = uniformCaps
	case spec.Image != nil:
		capabilities = imageCaps
	}
	for _, c := range capabilities {
		argv = append(argv, "--cap-add", c)
	}
	if spec.Install {
		size := strconv.Itoa(tmpBytes)
		argv = append(argv, "--bind", spec.Root, "/", "--perms", "1777", "--size", size, "--tmpfs", "/tmp")
		for _, dir := range append([]string{"/run"}, spec.InMemory...) {
			argv = append(argv, "--perms", "0755", "--size", size, "--tmpfs", dir)
		}
		argv = append(append(argv, processArgs("")...), mountArgs("", spec.Mounts)...)
		return append(argv, "--chdir", "/", "--"), nil
	}
	// spec.Root is an image, or the build is uniform.
	if spec.chrooted() {
		image, err := s.rootArgs(imageDir, spec)
		return slices.Concat(argv, besideImage(), image, []string{"--remount-ro", imageDir, "--remount-ro", "/", "--chdir", "/", "--"}), err
	}
	system, err := s.rootArgs("", spec)
	if err != nil {
		return nil, err
	}
	argv = append(append(argv, system...), "--remount-ro", "/", "--chdir", "/", "--")
	return append(argv, s.dropArgs(rootTools, s.insideID())...), nil
}

// rootArgs returns the bubblewrap arguments that assemble spec.Root below the path top,
// with its temporary directories and spec.Mounts. It mounts the top-level directories
// read-only and one by one, so that spec.Mounts can use paths that the root directory
// lacks.
func (s *Slot) rootArgs(top string, spec Spec) ([]string, error) {
	entries, err := os.ReadDir(spec.Root)
	if err != nil {
		return nil, fmt.Errorf("reading the root directory of a build environment: %w", err)
	}
	var args, scratch []string
	for _, e := range entries {
		host, inside := filepath.Join(spec.Root, e.Name()), "/"+e.Name()
		mounted := func(m Mount) bool { return m.Inside == inside || strings.HasPrefix(m.Inside, inside+"/") }
		switch {
		// Skip entries that the sandbox provides itself, and those that contain one of
		// spec.Mounts.
		case slices.Contains(ownDirs, e.Name()) || slices.ContainsFunc(spec.Mounts, mounted):
		case e.IsDir():
			args = append(args, "--ro-bind", host, top+inside)
			if scratch, err = appendScratchDirs(scratch, host, inside); err != nil {
				return nil, fmt.Errorf("reading the root directory of a build environment: %w", err)
			}
		case e.Type()&os.ModeSymlink != 0:
			target, err := os.Readlink(host)
			if err != nil {
				return nil, fmt.Errorf("reading the root directory of a build environment: %w", err)
			}
			args = append(args, "--symlink", target, top+inside)
		case e.Type().IsRegular() && spec.Image != nil:
			args = append(args, "--ro-bind", host, top+inside)
		}
	}
	for _, dir := range scratch {
		args = append(args, "--perms", "1777", "--size", strconv.Itoa(scratchBytes), "--tmpfs", top+dir)
	}
	for _, dir := range []string{"/tmp", "/var/tmp"} {
		args = append(args, "--perms", "1777", "--size", strconv.Itoa(tmpBytes), "--tmpfs", top+dir)
	}
	args = append(args, "--perms", "0755", "--tmpfs", top+"/run", "--perms", "1777", "--dir", top+"/run/lock")
	args = append(args, parentDirs(top, nil, spec.Mounts)...)
	account, err := s.accountArgs(top, spec)
	if err != nil {
		return nil, err
	}
	return slices.Concat(args, account, processArgs(top), mountArgs(top, spec.Mounts)), nil
}

// RemoveRoot removes a directory that holds an image, or in which commands with
// Spec.Install created files. An unprivileged user cannot remove it directly, because some
// files belong to subordinate uids.
func RemoveRoot(ctx context.Context, dir string) error {
	if os.Geteuid() == 0 {
		return osfile.RemoveWorkDir(dir)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if _, err := runAsRoot(ctx, nil, "/bin/rm", "-rf", "--", dir); err != nil {
		return fmt.Errorf("removing %s: %w", dir, err)
	}
	return nil
}

// CheckRoots returns an error if commands cannot have their own root directory on this
// machine. The error has one line, and wraps [ErrNoRoots]. If a remedy is known, it also
// wraps an error whose Advice method tells the operator what to do. If ctx is done,
// CheckRoots may return the context's cause instead.
func (b *Sandbox) CheckRoots(ctx context.Context) error {
	if !namespaces(b.level) {
		if len(b.report.Refused) == 0 {
			return &advisedError{errNoNamespaces, "set the isolation level to auto"}
		}
		return fmt.Errorf("%w (%w)", errNoNamespaces, b.report.summary())
	}
	// tar and xz unpack the first packages, find and xargs hard-link files between root
	// directories, and unshare enters an image.
	for program, pkg := range map[string]string{"tar": "tar", "xz": "xz-utils", "find": "findutils", "xargs": "findutils", "unshare": "util-linux"} {
		if err := requireTool(program, pkg); err != nil {
			return fmt.Errorf("%w: %w", ErrNoRoots, err)
		}
	}
	err := b.probePrivileges(ctx)
	// The cause is nil unless ctx is done, so this also returns success.
	if err == nil || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return fmt.Errorf("%w: %w", ErrNoRoots, err)
}
