package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// wantStatus is the script command "status [-exec] N ARGS…". It runs reprosign and fails
// unless the exit status is N. The script commands stdout and stderr can then check the
// output. With -exec it starts a new process instead of using the script's [worker], which
// is necessary after the script commands stdin and ttyin.
func wantStatus(ts *testscript.TestScript, neg bool, args []string) {
	run := workerOf(ts).run
	if len(args) > 0 && args[0] == "-exec" {
		run = runProcess
		args = args[1:]
	}
	if neg || len(args) < 1 {
		ts.Fatalf("usage: status [-exec] N ARGS…")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	// Under the race detector a process that ends waits a second for its other goroutines.
	ts.Setenv("GORACE", "atexit_sleep_ms=0")
	if got := run(ts, args[1:]); got != want {
		ts.Fatalf("exit status: got %d, want %d", got, want)
	}
}

// runProcess runs reprosign in a new process, and returns its exit status.
func runProcess(ts *testscript.TestScript, args []string) int {
	err := ts.Exec("reprosign", args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	ts.Check(err)
	return 0
}

// refusingAddress returns a loopback address that refuses connections. The port stays
// reserved until the test ends.
func refusingAddress(t testing.TB) string {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	testkit.Check(t, err)
	t.Cleanup(func() { unix.Close(fd) })
	// The socket is bound, but does not listen.
	testkit.Check(t, unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	address, err := unix.Getsockname(fd)
	testkit.Check(t, err)
	return fmt.Sprintf("127.0.0.1:%d", address.(*unix.SockaddrInet4).Port)
}

// wantMode is the script command "mode FILE OCTAL". It fails unless FILE has these
// permission bits.
func wantMode(ts *testscript.TestScript, _ bool, args []string) {
	info, err := os.Stat(ts.MkAbs(args[0]))
	ts.Check(err)
	if got := fmt.Sprintf("%04o", info.Mode()&fs.ModePerm); got != args[1] {
		ts.Fatalf("mode of %s: got %s, want %s", args[0], got, args[1])
	}
}

// awaitWaitingRequest is the script command "asked". It blocks until a client has sent a
// status request that waits for a state.
func (c *fakeCoordinator) awaitWaitingRequest(ts *testscript.TestScript, _ bool, _ []string) {
	select {
	case <-c.waits:
	case <-time.After(waitTimeout):
		ts.Fatalf("nobody waits")
	}
}

// interrupted is the script command "interrupted ARGS…". It runs reprosign and sends it
// SIGINT once it waits for the coordinator. It fails unless the program reports the
// interruption once and exits with the status failure.Interrupted.
func (c *fakeCoordinator) interrupted(ts *testscript.TestScript, _ bool, args []string) {
	cmd := exec.Command("reprosign", args...)
	cmd.Dir = ts.MkAbs(".")
	for _, name := range []string{"PATH", "HOME", "REPROSIGN_NAME", "REPROSIGN_NATS_URL", "REPROSIGN_NATS_SEED"} {
		cmd.Env = append(cmd.Env, name+"="+ts.Getenv(name))
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	ts.Check(cmd.Start())
	c.awaitWaitingRequest(ts, false, nil)
	ts.Check(cmd.Process.Signal(os.Interrupt))
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != failure.Interrupted || strings.Count(stderr.String(), "error: interrupted\n") != 1 {
		ts.Fatalf("%v, want exit status %d:\n%s", err, failure.Interrupted, &stderr)
	}
}

// wantSameSubmission is the script command "same request" or "same claim". It fails unless
// the last submitted digest of that kind equals the digest at the previous call. With "!",
// the digests must differ.
func (c *fakeCoordinator) wantSameSubmission(ts *testscript.TestScript, neg bool, args []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, before := c.submitted[args[0]], c.submitted["before "+args[0]]
	if last.IsZero() || (last == before) == neg {
		ts.Fatalf("%s: %v, before %v", args[0], last, before)
	}
	c.submitted["before "+args[0]] = last
}
