// Package sandboxtest gives tests the sandbox that their machine allows, and runs them as on other machines.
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

// The build uids of tests exist also in a container with 65,536 ids. No agent with default settings takes them.
const (
	firstSharedUID   = 60_864
	firstReservedUID = 61_120
	endOfUIDs        = 61_184

	// ReservedUIDs is the number of uids that [ReserveUIDs] gives.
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

// Dir is a temporary directory that the users of builds can read. It may hold build environments.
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

// Config is for the strongest level, with uids that all tests share as agents do.
func Config(workDir string) sandbox.Config {
	return sandbox.Config{WorkDir: workDir, UIDBase: firstSharedUID, UIDCount: firstReservedUID - firstSharedUID}
}

// ReserveUIDs returns the first of [ReservedUIDs] build uids that no other test has, of this process or another.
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

// Open opens a sandbox. It skips the test if the user may not isolate builds, unless cfg allows that.
func Open(t testing.TB, cfg sandbox.Config) *sandbox.Sandbox {
	t.Helper()
	if !cfg.Insecure {
		RequireIsolation(t)
	}
	box, err := sandbox.Open(t.Context(), cfg)
	testkit.Check(t, err)
	return box
}

var openShared func() (*sandbox.Sandbox, error)

// Run runs the tests of a package that uses [Shared], and returns their exit status.
func Run(m *testing.M) int {
	dir := newDir()
	defer func() { _ = os.RemoveAll(dir) }()
	openShared = sync.OnceValues(func() (*sandbox.Sandbox, error) { return sandbox.Open(context.Background(), Config(dir)) })
	return m.Run()
}

// Shared is one sandbox for all tests that need none of their own, since opening one runs a probe.
func Shared(t testing.TB) *sandbox.Sandbox {
	t.Helper()
	RequireIsolation(t)
	box, err := openShared()
	testkit.Check(t, err)
	return box
}
