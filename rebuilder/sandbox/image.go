package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/sandbox/bubblewrap"
)

// ErrNoShell means that a container image cannot run any command.
var ErrNoShell = errors.New("the image has no /bin/sh that runs on this architecture")

// ErrNoTool means that the packages of a build environment lack a program that starts each command.
var ErrNoTool = errors.New("the build environment lacks a required program")

// Image indicates that a command's root directory is a container image that
// [Sandbox.PrepareImage] has prepared. Nobody vouches for the image's programs, so none of
// them runs before all privileges are dropped. The image needs only /bin/sh.
type Image struct {
	// Env holds the image's environment variables. The sandbox's fixed environment, except
	// PATH, and Spec.Env override them. Variables whose name is not valid in a shell are
	// left out.
	Env map[string]string
}

const (
	// imageDir is where the host's programs find an image, before they make it the root directory.
	imageDir = "/image"
	// imagePath is the PATH of an image that sets none, as in container engines.
	imagePath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	// maxTopLevel bounds the entries in an image's top directory, because each can need a
	// mount.
	maxTopLevel = 256
)

// exportVariables is shell code that exports its NAME=VALUE arguments, up to "--". The
// "command" prefix keeps the shell from exiting on a read-only variable, such as UID in
// bash.
const exportVariables = `while [ "$1" != -- ]; do command export "$1" 2>/dev/null; shift; done; shift; `

var shellName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// enterImage returns the part of the command line between bubblewrap's arguments and the
// command: it enters the image, drops privileges, and starts the image's shell.
//
// The host's programs must not run inside the image while they have privileges, because its
// /etc/ld.so.preload and nsswitch.conf would load its libraries into them. So they run
// outside it. The last of them, unshare, changes the root directory and then the uid, which
// drops all capabilities. The three capabilities that unshare needed stay in the bounding
// set, where they grant nothing because no_new_privs is set. Only the image's shell sets
// the command's environment variables, so none reaches the host's programs.
//
// A command with Spec.Uniform enters its root directory in this way even if that is not an
// image, but drops its privileges with [Slot.uniformArgs].
func (s *Slot) enterImage(spec Spec) []string {
	tools, id := s.box.tools, strconv.FormatUint(uint64(s.insideID()), 10)
	argv := slices.Concat(
		[]string{tools.setpriv, "--inh-caps=-all", "--bounding-set=-all,+setuid,+setgid,+sys_chroot", "--no-new-privs", "--"},
		limitArgs(tools, spec),
		[]string{tools.env, "-i", tools.unshare, "--root", imageDir, "--wd", "/", "--setgid", id, "--setuid", id, "--"},
	)
	// Uniform hides from the command which user runs the rebuilder, and in which slot.
	if spec.Uniform {
		argv = append(limitArgs(tools, spec), s.uniformArgs("--root", imageDir, "--wd", "/")...)
	}
	// trampoline is shell code that reports that the sandbox is set up, and then executes
	// the command.
	argv = append(argv, "/bin/sh", "-c", exportVariables+trampoline, "sh")
	// Later sources override earlier ones: the image's variables, the sandbox's fixed
	// variables, and spec.Env. An image keeps its own PATH, or else gets imagePath.
	env := baseEnvironment(spec)
	if spec.Image != nil {
		fixed := env
		delete(fixed, "PATH")
		env = map[string]string{"PATH": imagePath}
		maps.Copy(env, spec.Image.Env)
		maps.Copy(env, fixed)
	}
	maps.Copy(env, spec.Env)
	for _, name := range sortedKeys(env) {
		if shellName.MatchString(name) {
			argv = append(argv, name+"="+env[name])
		}
	}
	return append(argv, "--")
}

// besideImage returns the bubblewrap arguments that mount the files that the host's
// programs need, and an empty imageDir.
func besideImage() []string {
	return append(bubblewrap.SystemArgs(),
		"--ro-bind-try", "/etc/ld.so.cache", "/etc/ld.so.cache",
		"--symlink", imageDir+"/proc", "/proc",
		"--perms", "0755", "--tmpfs", imageDir,
	)
}

// PrepareImage turns the unpacked container image in dir into a root directory that is the
// same on every rebuilder. It adds the files that a container engine would add, and makes
// root the owner of all files, so remove the directory with [RemoveRoot]. dir must contain
// no special files. An error that wraps [ErrLayout] is the image's fault.
func (b *Sandbox) PrepareImage(ctx context.Context, dir string) error {
	if err := completeImage(dir); err != nil {
		return err
	}
	// Reset the modification times of directories, which differ between rebuilders.
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		return os.Chtimes(name, imageTime, imageTime) //nolint:gosec // no link is followed, and nothing else changes the directory
	})
	if err != nil || b.level == attest.IsolationBwrap {
		return err
	}
	// In a user namespace, the rebuilder's files would appear to belong to the build. At
	// the level bwrap the rebuilder is root, so they already have the right owner.
	argv := bubblewrap.AsRoot("/bin/chown", "-hR", "0:0", "--", dir)
	if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("changing the owner of %s: %w: %s", dir, err, out)
	}
	return nil
}

// imageTime is the time of an image's directories, and of the files that are added to it.
var imageTime = time.Unix(0, 0)

// completeImage removes the directories that the sandbox provides itself (ownDirs), writes
// /etc/hosts, and adds /etc, /var, /var/tmp, /etc/passwd and /etc/group if they are
// missing. It replaces entries of another type at these paths, except that /etc and /var
// must be real directories if they exist. It then checks the layout.
func completeImage(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, name := range ownDirs {
		if err := root.RemoveAll(name); err != nil {
			return err
		}
	}
	for _, name := range []string{"etc", "var", "var/tmp"} {
		info, err := root.Lstat(name)
		switch {
		case err == nil && info.IsDir():
			continue
		case err == nil && name != "var/tmp": // builds get their own /var/tmp, so nothing is lost there
			return &LayoutError{Path: "/" + name, Type: info.Mode().Type(), want: "directory"}
		}
		if err := errors.Join(root.RemoveAll(name), root.Mkdir(name, 0o755), root.Chmod(name, 0o755)); err != nil {
			return err
		}
	}
	for name, content := range map[string]string{"etc/passwd": "root:x:0:0:root:/root:/bin/sh\n", "etc/group": "root:x:0:\n", "etc/hosts": hostsFile} {
		// Keep the image's own passwd and group, but always replace hosts.
		if info, err := root.Lstat(name); err == nil && info.Mode().IsRegular() && name != "etc/hosts" {
			continue
		}
		err := errors.Join(root.RemoveAll(name), root.WriteFile(name, []byte(content), 0o644), root.Chmod(name, 0o644), root.Chtimes(name, imageTime, imageTime))
		if err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if len(entries) > maxTopLevel {
		return fmt.Errorf("%w: / has more than %d entries", ErrLayout, maxTopLevel)
	}
	return CheckLayout(dir)
}

// startFailure returns the error for a command that did not start. status is the exit
// status of the programs that set up the sandbox. symptom is the fault of the machine that
// their output shows, such as a full disk, or "".
func startFailure(spec Spec, status int, symptom attest.Cause) error {
	const notExecutable, notFound = 126, 127
	if spec.Install && symptom == "" {
		// The root directory was just unpacked, so a missing tool is the package list's
		// fault and not this machine's.
		for _, tool := range []string{rootTools.prlimit, rootTools.env, rootTools.setpriv} {
			if _, err := os.Lstat(filepath.Join(spec.Root, tool)); errors.Is(err, os.ErrNotExist) {
				return fmt.Errorf("%w: %s", ErrNoTool, tool)
			}
		}
	}
	// Blame an image only if a program could not be executed, and the machine shows no
	// fault.
	if spec.Image == nil || symptom != "" || status != notExecutable && status != notFound {
		return fmt.Errorf("setting up the sandbox ended with status %d before the command started; see the build log", status)
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(spec.Root, &disk); err == nil && disk.Flags&unix.ST_NOEXEC != 0 {
		return fmt.Errorf("no program of the image can run: mount the file system of %s without noexec", spec.Root)
	}
	return ErrNoShell
}
