package sandbox

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/sandbox/bubblewrap"
)

// Names of the fixed world inside (publishing reference §1: what must be equal for outputs to be equal).
const (
	hostName  = "build"
	userName  = "build"
	hostsFile = "127.0.0.1 localhost " + hostName + "\n::1 localhost\n"
	// Home is the home directory of a build. It exists when /build is a writable mount and the caller made it.
	Home = "/build/home"
	// unprivilegedUID is what a build sees itself as inside a user namespace unless Spec.RootInside is set.
	unprivilegedUID = bubblewrap.BuildUID
)

// Descriptors the child inherits. bubblewrap closes the first two itself.
const (
	fdInfo    = 3 // bubblewrap writes the pid of the namespace's first process here
	fdBlock   = 4 // bubblewrap reads here before it executes anything
	fdStarted = 5 // one byte: the sandbox is complete, what follows is the command
)

// trampoline is the last step before the command, the same at every level. It reports that the sandbox was set up, so that
// a failure before it is the agent's (infra-error) and a failure after it the build's.
const trampoline = `umask 022 && cd "$1" && shift && printf . >&5 && exec 3>&- 4<&- 5>&- && exec "$@"`

// baseEnvironment is everything a command finds in its environment besides Spec.Env; nothing is inherited.
func baseEnvironment(spec Spec) map[string]string {
	a := spec.Account.withDefaults()
	env := map[string]string{
		"HOME":    a.Home,
		"LANG":    "C.UTF-8",
		"LC_ALL":  "C.UTF-8",
		"LOGNAME": a.Name,
		"PATH":    "/usr/bin:/bin",
		"SHELL":   a.Shell,
		"TZ":      "UTC",
		"USER":    a.Name,
	}
	if spec.Uniform {
		// fakeroot expects that chown is not permitted, and fails if the owner does not exist.
		env["FAKEROOTDONTTRYCHOWN"] = "1"
	}
	return env
}

// systemEtc are the files of /etc that compilers and packaging tools read. The rest of /etc stays out of sight.
var systemEtc = []string{
	"/etc/alternatives", "/etc/debian_version", "/etc/dpkg", "/etc/fonts", "/etc/ld.so.cache",
	"/etc/ld.so.conf", "/etc/ld.so.conf.d", "/etc/localtime", "/etc/magic", "/etc/magic.mime", "/etc/mime.types",
	"/etc/nsswitch.conf", "/etc/os-release", "/etc/perl", "/etc/protocols", "/etc/python3", "/etc/services",
	"/etc/sgml", "/etc/xml",
}

// networkEtc is added when a command may use the network.
var networkEtc = []string{"/etc/ca-certificates", "/etc/gai.conf", "/etc/host.conf", "/etc/resolv.conf", "/etc/ssl"}

// systemState is what package managers know about the system: builds ask which versions are installed.
var systemState = []string{"/var/lib/dpkg", "/var/lib/pacman/local", "/var/lib/rpm"}

// argv composes the whole command line, from the outermost program to the command.
func (s *Slot) argv(spec Spec) ([]string, error) {
	if err := s.box.checkSockets(spec); err != nil {
		return nil, err
	}
	var argv []string
	tools := s.box.tools
	switch {
	case spec.Root != "":
		var err error
		if argv, err = s.inRoot(spec); err != nil {
			return nil, err
		}
		if spec.chrooted() {
			return slices.Concat(argv, s.enterImage(spec), []string{spec.Dir}, spec.Command), nil
		}
		tools = rootTools
	case namespaces(s.box.level):
		var err error
		if argv, err = s.onHost(spec); err != nil {
			return nil, err
		}
	case s.box.level == attest.IsolationUID:
		argv = s.dropArgs(tools, s.uid)
	case s.box.level == attest.IsolationNone:
	default:
		return nil, fmt.Errorf("isolation level %v cannot run anything", s.box.level)
	}

	argv = append(argv, limitArgs(tools, spec)...)

	// The environment is set here and not earlier, so that none of it reaches a program that still has privileges.
	argv = append(argv, tools.env, "-i")
	env := baseEnvironment(spec)
	env["HOME"] = s.Path(spec.Mounts, env["HOME"])
	maps.Copy(env, spec.Env)
	if s.box.level == attest.IsolationNone {
		env[markerName] = s.marker
	}
	for _, name := range sortedKeys(env) {
		argv = append(argv, name+"="+env[name])
	}
	argv = append(argv, "/bin/sh", "-c", trampoline, "sh", s.Path(spec.Mounts, spec.Dir))
	return append(argv, spec.Command...), nil
}

// limitArgs sets the limits that the kernel enforces.
func limitArgs(tools tools, spec Spec) []string {
	limits := spec.Limits
	args := []string{
		tools.prlimit, "--core=0",
		"--nproc=" + strconv.FormatUint(limits.Processes, 10),
		"--fsize=" + strconv.FormatUint(limits.FileBytes, 10),
	}
	if spec.Uniform {
		args = append(args, uniformLimits...)
	}
	if limits.CPU > 0 {
		args = append(args, "--cpu="+strconv.FormatInt(int64((limits.CPU+time.Second-1)/time.Second), 10))
	}
	if limits.Memory > 0 {
		args = append(args, "--as="+strconv.FormatUint(limits.Memory, 10))
	}
	return append(args, "--")
}

// dropArgs gives up root for a uid, for good.
func (s *Slot) dropArgs(tools tools, uid uint32) []string {
	id := strconv.FormatUint(uint64(uid), 10)
	return []string{
		tools.setpriv, "--reuid", id, "--regid", id, "--clear-groups",
		"--inh-caps=-all", "--bounding-set=-all", "--no-new-privs", "--",
	}
}

// newNamespaces begins a command line of bubblewrap.
func (s *Slot) newNamespaces(spec Spec) []string {
	args := []string{
		s.box.tools.bwrap, "--die-with-parent", "--new-session", "--hostname", spec.Account.withDefaults().Host,
		"--info-fd", strconv.Itoa(fdInfo), "--block-fd", strconv.Itoa(fdBlock),
		"--unshare-pid", "--unshare-ipc", "--unshare-uts",
	}
	if !spec.Network {
		args = append(args, "--unshare-net")
	}
	return args
}

// onHost composes the command line up to the command's own limits, for a command in namespaces that sees the host's system.
func (s *Slot) onHost(spec Spec) ([]string, error) {
	argv := s.bwrapArgs(spec)
	switch {
	case s.box.level == attest.IsolationUserns:
	case spec.Uniform:
		argv = append(argv, s.uniformArgs()...)
	default:
		argv = append(argv, s.dropArgs(s.box.tools, s.uid)...)
	}
	return argv, s.writeHostAccounts(spec)
}

func (s *Slot) bwrapArgs(spec Spec) []string {
	args := s.newNamespaces(spec)
	if s.box.level == attest.IsolationUserns {
		id := strconv.Itoa(unprivilegedUID)
		if spec.RootInside {
			id = "0"
		}
		args = append(args, "--unshare-user", "--disable-userns", "--unshare-cgroup-try", "--uid", id, "--gid", id)
	}

	args = append(args, bubblewrap.SystemArgs()...)
	visible := slices.Concat(systemEtc, systemState, s.box.cfg.ReadOnly)
	if spec.Network {
		visible = append(visible, networkEtc...)
	}
	// Before anything that is mounted below it.
	args = append(args, "--perms", "1777", "--size", strconv.Itoa(tmpBytes), "--tmpfs", "/tmp")
	args = append(args, parentDirs("", visible, spec.Mounts)...)
	for _, p := range visible {
		// A link such as /etc/resolv.conf may lead outside of what is visible; its target is mounted in its place.
		if target, err := filepath.EvalSymlinks(p); err == nil {
			args = append(args, "--ro-bind", target, p)
		}
	}
	args = append(args,
		"--ro-bind", filepath.Join(s.etc, "passwd"), "/etc/passwd",
		"--ro-bind", filepath.Join(s.etc, "group"), "/etc/group",
		"--ro-bind", filepath.Join(s.etc, "hosts"), "/etc/hosts",
	)
	args = append(append(args, processArgs("")...), mountArgs("", spec.Mounts)...)
	return append(args, "--remount-ro", "/", "--chdir", "/", "--")
}

// processArgs mount /proc and /dev. Here and below, top is where bubblewrap puts what the command sees as its root
// directory: imageDir for an image, and else empty.
func processArgs(top string) []string {
	return []string{
		"--proc", top + "/proc",
		"--dev", top + "/dev", "--perms", "1777", "--size", strconv.Itoa(shmBytes), "--tmpfs", top + "/dev/shm", "--remount-ro", top + "/dev",
	}
}

func mountArgs(top string, mounts []Mount) []string {
	var args []string
	for _, m := range mounts {
		bind := "--ro-bind"
		if m.Writable {
			bind = "--bind"
		}
		args = append(args, bind, m.Host, top+m.Inside)
	}
	return args
}

// parentDirs makes the directories that mounts need. Left to itself, bubblewrap makes them for root alone.
func parentDirs(top string, visible []string, mounts []Mount) []string {
	dirs := map[string]string{"/etc": ""}
	add := func(p string) {
		for dir := path.Dir(p); dir != "/" && dir != "/usr" && !strings.HasPrefix(dir, "/usr/"); dir = path.Dir(dir) {
			dirs[dir] = ""
		}
	}
	for _, p := range visible {
		add(p)
	}
	for _, m := range mounts {
		add(m.Inside)
	}
	var args []string
	for _, dir := range sortedKeys(dirs) {
		args = append(args, "--perms", "0755", "--dir", top+dir)
	}
	return args
}
