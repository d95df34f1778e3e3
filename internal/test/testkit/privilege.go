package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
)

// Privilege is something that a machine may not allow the user who runs the tests.
type Privilege struct {
	name    string
	granted func() bool
}

// Each privilege is tried out, because root in a container lacks most of them.
var (
	// Root is the right to act as another user.
	Root = Privilege{"root", isRoot}
	// Mount is root's right to create namespaces and to mount file systems in them.
	Mount = Privilege{"root with CAP_SYS_ADMIN", sync.OnceValue(func() bool {
		return isRoot() && canUnshare()
	})}
	// Namespaces is the right to create namespaces: as root, or else inside a user namespace.
	Namespaces = Privilege{"the right to create namespaces", sync.OnceValue(func() bool {
		if isRoot() {
			return canUnshare()
		}
		return canUnshare("--map-root-user")
	})}
	// SubordinateIDs is the right to act as several users inside a user namespace.
	SubordinateIDs = Privilege{"a range of ids in /etc/subuid", sync.OnceValue(func() bool {
		Must(exec.LookPath("newuidmap"))
		return isRoot() || canUnshare("--map-auto", "--map-root-user")
	})}
)

func isRoot() bool { return os.Geteuid() == 0 }

func canUnshare(flags ...string) bool {
	// Without the program nothing is known about the privilege, and no test may be skipped.
	unshare := Must(exec.LookPath("unshare"))
	return exec.Command(unshare, append(flags, "--net", "--pid", "--fork", "--mount-proc", "true")...).Run() == nil
}

// Granted reports whether this process has the privilege.
func (p Privilege) Granted() bool { return p.granted() }

// Require skips the test unless this process has the privilege. No test is skipped in another way.
func Require(t testing.TB, p Privilege) {
	t.Helper()
	if p.Granted() {
		return
	}
	// go test shows a skip only with -v. .ci/test reports those in this file.
	if path := os.Getenv("TEST_SKIPS"); path != "" {
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
		Check(t, err)
		_, err = fmt.Fprintln(file, p.name)
		Check(t, err, file.Close())
	}
	t.Skip("requires " + p.name)
}
