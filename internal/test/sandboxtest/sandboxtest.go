// Package sandboxtest opens the strongest sandbox that the test's machine allows, and can
// run tests as if on other kinds of machines.
package sandboxtest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// The uids that tests use for builds: [Config] uses those from firstSharedUID, and
// [ReserveUIDs] those from firstReservedUID. They also exist in a container with only
// 65,536 ids, and a rebuilder with default settings does not use them.
const (
	firstSharedUID   = 60_864
	firstReservedUID = 61_120
	endOfUIDs        = 61_184

	// ReservedUIDs is the number of uids that [ReserveUIDs] reserves.
	ReservedUIDs = 2
)

// RequireIsolation skips the test unless this user may isolate builds at some level.
func RequireIsolation(t testing.TB) {
	t.Helper()
	if !testkit.Root.Granted() {
		testkit.Require(t, testkit.Namespaces)
	}
}

// RequireEnvironments skips the test unless this user may install build environments.
func RequireEnvironments(t testing.TB) {
	t.Helper()
	testkit.Require(t, testkit.Capabilities)
}

// Dir returns a temporary directory that the build users can read. It is removed when the
// test ends, even if it contains build environments.
func Dir(t testing.TB) string {
	t.Helper()
	dir := newDir()
	t.Cleanup(func() {
		err := os.RemoveAll(dir)
		if errors.Is(err, fs.ErrPermission) {
			err = sandbox.RemoveRoot(context.WithoutCancel(t.Context()), dir)
		}
		testkit.Check(t, err)
	})
	return dir
}

func newDir() string {
	dir := testkit.Must(os.MkdirTemp("", "reprosign-sandbox-"))
	return testkit.Must(dir, os.Chmod(dir, 0o755))
}

// Config returns a configuration for the strongest available isolation. All tests share its
// uid range, as the rebuilders on one machine do.
func Config(workDir string) sandbox.Config {
	return sandbox.Config{WorkDir: workDir, UIDBase: firstSharedUID, UIDCount: firstReservedUID - firstSharedUID}
}

// ReserveUIDs reserves [ReservedUIDs] consecutive build uids until the test ends, and
// returns the first. The reservation also excludes tests in other processes.
func ReserveUIDs(t testing.TB) uint32 {
	t.Helper()
	testkit.Require(t, testkit.Root)
	testkit.Check(t, os.MkdirAll(sandbox.DefaultLockDir, 0o700))
	for uid := uint32(firstReservedUID); uid < endOfUIDs; uid += ReservedUIDs {
		lock := testkit.Must(os.Create(filepath.Join(sandbox.DefaultLockDir, fmt.Sprint("test-uids-", uid))))
		t.Cleanup(func() { _ = lock.Close() })
		if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
			return uid
		}
	}
	t.Fatal("other tests have reserved all build uids")
	return 0
}

// Open opens a sandbox. Unless cfg.Insecure is set, it skips the test if the user may not
// isolate builds.
func Open(t testing.TB, cfg sandbox.Config) *sandbox.Sandbox {
	t.Helper()
	if !cfg.Insecure {
		RequireIsolation(t)
	}
	box, err := sandbox.Open(t.Context(), cfg)
	testkit.Check(t, err)
	return box
}

// openShared opens the sandbox of [Shared] on its first call. [Run] sets it.
var openShared func() (*sandbox.Sandbox, error)

// Run runs the tests of a package that uses [Shared], and returns their exit status.
func Run(m *testing.M) int {
	dir := newDir()
	defer func() { _ = os.RemoveAll(dir) }()
	openShared = sync.OnceValues(func() (*sandbox.Sandbox, error) { return sandbox.Open(context.Background(), Config(dir)) })
	return m.Run()
}

// Shared returns a sandbox that the tests of a package share, because opening a sandbox
// runs a probe. TestMain must call [Run].
func Shared(t testing.TB) *sandbox.Sandbox {
	t.Helper()
	RequireIsolation(t)
	box, err := openShared()
	testkit.Check(t, err)
	return box
}
