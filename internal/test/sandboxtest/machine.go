package sandboxtest

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Machine simulates another kind of machine, using namespaces on the real one.
type Machine struct {
	// UID is the user who runs commands, as seen from the real machine.
	UID int

	container bool   // runs in new user and PID namespaces, with 65,536 ids
	script    string // runs as root in a new mount namespace, and finally runs its arguments
}

const (
	// containerRoot is the uid on the real machine of a container's root.
	containerRoot = 2_000_000
	nobody        = 65534
	asNobody      = `exec setpriv --reuid 65534 --regid 65534 --clear-groups "$@"`
)

// confineBubblewrap stands in for Ubuntu's AppArmor profile bwrap-userns-restrict, which this kernel may
// not be able to load. bubblewrap itself works, but the programs that it starts have no capabilities.
const confineBubblewrap = `cp /usr/bin/bwrap .
cat >wrapper <<END
#!/bin/sh
for a; do shift; [ "\$a" != --cap-add ] || a=--cap-drop; set -- "\$@" "\$a"; done
exec $PWD/bwrap --cap-drop ALL "\$@"
END
chmod +x wrapper; mount --bind wrapper /usr/bin/bwrap
`

// The simulated machines, which differ in what a sandbox can do on them.
var (
	// SmallContainer is root in an unprivileged container of LXC.
	SmallContainer = Machine{UID: containerRoot, container: true, script: `"$@"`}
	// RootWithoutNamespaces is root in a container of Docker.
	RootWithoutNamespaces = Machine{script: `exec setpriv --bounding-set -sys_admin,-net_admin,-sys_ptrace "$@"`}
	// RootWithoutUserNamespaces is root with all kinds of namespaces except user
	// namespaces. The limit is set only inside the container.
	RootWithoutUserNamespaces = Machine{UID: containerRoot, container: true, script: `echo 0 >/proc/sys/user/max_user_namespaces; "$@"`}
	// User is an ordinary user with subordinate ids.
	User = Machine{UID: nobody, script: `echo nobody:1000000:65536 >ids; mount --bind ids /etc/subuid; mount --bind ids /etc/subgid; ` + asNobody}
	// UserWithoutSubordinateIDs is a system user.
	UserWithoutSubordinateIDs = Machine{UID: nobody, script: `mount --bind /dev/null /etc/subuid; ` + asNobody}
	// UserWithoutNamespaces is a user who can open no sandbox at all. The limit on
	// namespaces is set only inside the container.
	UserWithoutNamespaces = Machine{UID: containerRoot + nobody, container: true, script: `echo 0 >/proc/sys/user/max_user_namespaces; ` + asNobody}
	// ConfinedRoot is root on Ubuntu 25.04 or newer.
	ConfinedRoot = Machine{script: confineBubblewrap + `exec "$@"`}
	// ConfinedUser is a [User] on Ubuntu 25.04 or newer.
	ConfinedUser = Machine{UID: nobody, script: confineBubblewrap + User.script}
	// IdleTunnels has the unused network devices, such as tunl0, that tunnel drivers add to
	// each network namespace. A wrapper of bubblewrap stands in for the drivers, because
	// loading them would change the whole machine.
	IdleTunnels = Machine{script: `cp /usr/bin/bwrap .
cat >wrapper <<END
#!/bin/sh
for a; do shift; [ "\$a" = --unshare-net ] || set -- "\$@" "\$a"; done
exec unshare --net sh -ec 'ip link add tunl0 type veth peer name sit0; exec "\$@"' sh $PWD/bwrap "\$@"
END
chmod +x wrapper; mount --bind wrapper /usr/bin/bwrap; exec "$@"`}
)

// Command returns a command that runs a copy of the test binary, called name, on the
// machine. Its working directory is writable for all users.
func (m Machine) Command(t testing.TB, name string, args ...string) *exec.Cmd {
	t.Helper()
	testkit.Require(t, testkit.Mount)
	dir := Dir(t)
	program := filepath.Join(dir, name)
	// Copy in a subprocess. If this process had the file open for writing while a parallel
	// test forks, executing the file would fail.
	testkit.Check(t, exec.Command("install", testkit.Must(os.Executable()), program).Run(), os.Chmod(dir, os.ModeSticky|0o777))
	script := "umask 022; " + m.script
	attr := &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if m.container {
		script = "mount -t proc proc /proc; mount -t tmpfs tmpfs /run; " + script
		attr.Cloneflags = syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID
		attr.UidMappings = []syscall.SysProcIDMap{{HostID: containerRoot, Size: 65_536}}
		attr.GidMappings = attr.UidMappings
		attr.GidMappingsEnableSetgroups = true
		attr.Credential = &syscall.Credential{}
	}
	cmd := exec.CommandContext(t.Context(), "/bin/sh", append([]string{"-ec", script, "sh", program}, args...)...)
	cmd.SysProcAttr = attr
	cmd.Dir = dir
	cmd.Env = []string{"PATH=/usr/bin:/bin", "TMPDIR=" + dir}
	return cmd
}

// RunTests runs this package's short tests that match pattern on the machine. The tests
// named in mustPass must pass rather than be skipped.
func (m Machine) RunTests(t testing.TB, pattern string, mustPass ...string) {
	t.Helper()
	out, err := m.Command(t, "tests", "-test.v", "-test.run", pattern, "-test.skip", "^Test(E2E|Long|Bench)").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, name := range mustPass {
		if !bytes.Contains(out, []byte("--- PASS: "+name+" ")) {
			t.Errorf("%s did not run:\n%s", name, out)
		}
	}
}
