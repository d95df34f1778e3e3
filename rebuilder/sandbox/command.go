package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/disk"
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
		return disk.RemoveWorkDir(dir)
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

// Limits on scratch directories: the empty, world-writable directories of a build's
// read-only root directory, on which the sandbox mounts a tmpfs. Directories beyond
// maxScratchDirs stay read-only.
const (
	maxScratchDirs = 16
	scratchBytes   = 64 << 20 // size of each tmpfs
)

// appendScratchDirs appends to dirs the scratch directories that a build can reach at and
// below hostDir, such as PHP's session directory, until dirs has maxScratchDirs entries. It
// appends their paths inside the sandbox, where hostDir appears as sandboxDir.
//
// A build owns nothing in its root directory, so these are the places where an overlay
// would let it create files. Mounting a tmpfs on each avoids overlayfs, which bubblewrap
// 0.8 cannot mount and which would expose more of the kernel to a build.
func appendScratchDirs(dirs []string, hostDir, sandboxDir string) ([]string, error) {
	const othersWrite, othersEnter = 0o002, 0o001
	info, err := os.Lstat(hostDir)
	if err != nil || info.Mode()&othersEnter == 0 || len(dirs) == maxScratchDirs {
		return dirs, err
	}
	entries, err := os.ReadDir(hostDir)
	if err != nil && !errors.Is(err, fs.ErrPermission) { // if permission is denied, a build cannot list it either
		return nil, err
	}
	if len(entries) == 0 && info.Mode()&othersWrite != 0 {
		return append(dirs, sandboxDir), nil
	}
	for _, e := range entries {
		if !e.IsDir() { // also skips symlinks, which could lead to the host's files
			continue
		}
		if dirs, err = appendScratchDirs(dirs, filepath.Join(hostDir, e.Name()), path.Join(sandboxDir, e.Name())); err != nil {
			return nil, err
		}
	}
	return dirs, nil
}

// Account is the user and host name that a command sees. Some builds write these into their
// output, so they must match those of the distribution's own builders. Empty fields get the
// sandbox's defaults.
type Account struct {
	Name  string // of the user and of the group; also USER and LOGNAME
	Home  string // also HOME; the sandbox does not create it
	Shell string // also SHELL
	Host  string // the host name
}

func (a Account) withDefaults() Account {
	return Account{Name: cmp.Or(a.Name, userName), Home: cmp.Or(a.Home, Home), Shell: cmp.Or(a.Shell, "/bin/sh"), Host: cmp.Or(a.Host, hostName)}
}

func (a Account) validate() error {
	if strings.ContainsAny(a.Name+a.Home+a.Shell+a.Host, ": \n\x00") {
		return fmt.Errorf("account %q is invalid", a)
	}
	return nil
}

// writeHostAccounts writes the passwd, group and hosts files for a command that runs on the
// host's system, without a root directory of its own.
func (s *Slot) writeHostAccounts(spec Spec) error {
	// Look up the uid of the ordinary user, because root has a line of its own in passwd.
	spec.RootInside = false
	id := strconv.FormatUint(uint64(s.seenID(spec)), 10)
	files := map[string]string{
		"passwd": "root:x:0:0:root:" + Home + ":/bin/sh\n" + userName + ":x:" + id + ":" + id + "::" + Home + ":/bin/sh\nnobody:x:65534:65534::/nonexistent:/bin/false\n",
		"group":  "root:x:0:\n" + userName + ":x:" + id + ":\nnogroup:x:65534:\n",
		"hosts":  hostsFile,
	}
	for name, content := range files {
		if err := s.writeEtc(spec, filepath.Join(s.etc, name), content); err != nil {
			return err
		}
	}
	return nil
}

// writeEtc writes the host file name, which will be mounted read-only in /etc. With
// spec.Uniform it makes the build the file's owner. At the isolation level userns the build
// appears to own it anyway, so the levels then agree.
func (s *Slot) writeEtc(spec Spec, name, content string) error {
	if err := writeFile(name, content); err != nil || !spec.Uniform {
		return err
	}
	return s.Lend(name)
}

// accountArgs writes copies of the root directory's passwd and group files with the
// command's account added, and of its hosts file if the host name is not the default. It
// returns the bubblewrap arguments that mount the copies below top, the path at which the
// root directory is assembled.
func (s *Slot) accountArgs(top string, spec Spec) ([]string, error) {
	a, id := spec.Account.withDefaults(), strconv.FormatUint(uint64(s.seenID(spec)), 10)
	lines := map[string]string{
		"passwd": a.Name + ":x:" + id + ":" + id + "::" + a.Home + ":" + a.Shell + "\n",
		"group":  a.Name + ":x:" + id + ":\n",
	}
	if a.Host != hostName {
		lines["hosts"] = "127.0.1.1 " + a.Host + "\n"
	}
	var args []string
	for _, name := range sortedKeys(lines) {
		original, err := os.ReadFile(filepath.Join(spec.Root, "etc", name))
		if name == "hosts" && errors.Is(err, fs.ErrNotExist) {
			continue // nothing can be mounted there
		}
		if err != nil {
			return nil, fmt.Errorf("reading the users of a build environment: %w", err)
		}
		content := string(original) + lines[name]
		// The first matching line wins, so put ours first if there may be a conflict: many
		// images have a user with uid 1000, and a package may have added this name.
		if spec.Image != nil || strings.Contains("\n"+string(original), "\n"+a.Name+":") {
			content = lines[name] + string(original)
		}
		copyPath := filepath.Join(s.etc, "root-"+name)
		if err := s.writeEtc(spec, copyPath, content); err != nil {
			return nil, err
		}
		args = append(args, "--ro-bind", copyPath, top+"/etc/"+name)
	}
	return args, nil
}

// uniformLimits are the soft limits of a uniform command, one that gets the same uid and
// limits on every rebuilder ([Spec].Uniform). They are the limits that Linux starts with.
// The stack limit sets the maximum length of command lines, by which xargs and libtool
// divide their work.
var uniformLimits = []string{"--nofile=1024:", "--stack=8388608:"}

// seenID returns the uid and gid that a command sees as its own.
func (s *Slot) seenID(spec Spec) uint32 {
	switch {
	case spec.Uniform && namespaces(s.box.level):
		return unprivilegedUID
	// A command that installs packages runs as root. RootInside takes effect only at the
	// level userns, and without a root directory.
	case spec.Install, spec.RootInside && spec.Root == "" && s.box.level == attest.IsolationUserns:
		return 0
	}
	return s.insideID()
}

// uniformArgs returns the command line that switches from root to the uid of the slot (the
// place for one build), and then enters a user namespace that maps only that uid, as
// unprivilegedUID. options are passed to unshare.
//
// On the host the command still has the slot's uid, to which its resources are charged. The
// user namespace is created last, so it owns neither the mounts nor any other namespace.
//
// Some hosts allow a user namespace only with CAP_SYS_ADMIN, so the host's own programs env
// and unshare run with it. That capability is lost on entering the namespace, and the
// capabilities inside are lost when unshare starts the next program. No executable can
// regain them, because every mount is nosuid.
func (s *Slot) uniformArgs(options ...string) []string {
	tools := s.box.tools
	outer := strconv.FormatUint(uint64(s.insideID()), 10)
	inner := strconv.Itoa(unprivilegedUID)
	args := []string{
		tools.setpriv, "--reuid", outer, "--regid", outer, "--clear-groups", "--no-new-privs",
		"--inh-caps=-all,+sys_admin", "--ambient-caps=+sys_admin", "--bounding-set=-all,+sys_admin", "--",
		tools.env, "-i", tools.unshare, "--user", "--map-user=" + inner, "--map-group=" + inner,
	}
	return append(append(args, options...), "--")
}

// Lend makes a file of the rebuilder appear to belong to the build. That changes the file's
// owner at the isolation level bwrap; at the level userns it appears so already. Commands
// must see the file only through a read-only mount. At levels without namespaces, Lend does
// nothing.
func (s *Slot) Lend(file string) error {
	if !namespaces(s.box.level) {
		return nil
	}
	return s.Give(file)
}
