package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/rebuilder/sandbox/bubblewrap"
)

// Privilege is a permission that the user who runs the tests may lack on some machines.
type Privilege struct {
	name    string
	granted func() bool
}

// The privileges that tests can require. All but Root are detected by probing, because root
// in a container may lack them.
var (
	// Root is the right to act as another user.
	Root = Privilege{"root", isRoot}
	// Mount is root's right to create namespaces and to mount file systems in them.
	Mount = Privilege{"root with CAP_SYS_ADMIN", sync.OnceValue(func() bool {
		return isRoot() && succeeds("unshare", "--net", "--pid", "--fork", "--mount-proc", "true")
	})}
	// Namespaces is the right to build inside bubblewrap. Root must be able to become another user there.
	Namespaces = Privilege{"the right to build in namespaces" + seeNeeds, sync.OnceValue(func() bool {
		if isRoot() {
			return Capabilities.Granted()
		}
		return succeeds(slices.Concat([]string{"bwrap", "--unshare-all", "--proc", "/proc"}, bubblewrap.SystemArgs(), []string{"/bin/true"})...)
	})}
	// Capabilities is the right to act as root inside bubblewrap, as the installation of packages does.
	Capabilities = Privilege{"capabilities inside bubblewrap" + seeNeeds, sync.OnceValue(func() bool {
		requireProgram("newuidmap")
		step := bubblewrap.PrivilegedStep(requireProgram("bwrap"), requireProgram("setpriv"))
		return succeeds(bubblewrap.AsRoot(step...)...)
	})}
)

const seeNeeds = ` (docs/develop/tests.md, "Other machines")`

func isRoot() bool { return os.Geteuid() == 0 }

// requireProgram returns the path of a program, and panics if it is missing. A missing
// program must not look like a missing privilege, which would skip tests.
func requireProgram(name string) string { return Must(exec.LookPath(name)) }

func succeeds(command ...string) bool {
	return exec.Command(requireProgram(command[0]), command[1:]...).Run() == nil
}

// Granted reports whether this process has the privilege.
func (p Privilege) Granted() bool { return p.granted() }

// Require skips the test unless this process has the privilege.
func Require(t testing.TB, p Privilege) {
	t.Helper()
	if p.Granted() {
		return
	}
	// go test shows skipped tests only with -v, so record the skip in a file that .ci/test
	// reports. Only a test that is skipped may read the variable: its value changes with each run,
	// so go test uses no cached result of a package that has read it.
	if path := os.Getenv("TEST_SKIPS"); path != "" {
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
		Check(t, err)
		_, err = fmt.Fprintln(file, p.name)
		Check(t, err, file.Close())
	}
	t.Skip("requires " + p.name)
}
