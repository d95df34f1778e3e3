package harness

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Unit is a process that is restarted whenever it exits, like a systemd service.
type Unit struct {
	name    string
	program string
	args    []string
	log     string

	mu      sync.Mutex
	process *os.Process // nil while none runs
	starts  int
	stopped bool
}

// restartPause is the delay before a restart. It equals the default of systemd's
// RestartSec.
const restartPause = 100 * time.Millisecond

// StartUnit runs dir/bin/program as a unit until the test ends. Its output goes to
// dir/name.log.
func StartUnit(t *testing.T, dir, name, program string, args ...string) *Unit {
	t.Helper()
	u := &Unit{name: name, program: filepath.Join(dir, "bin", program), args: args, log: filepath.Join(dir, name+".log")}
	var ended sync.WaitGroup
	ended.Go(func() {
		// The kernel sends Pdeathsig when the thread that forked exits, so keep this thread
		// alive.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		for u.run(t) {
			<-time.After(restartPause)
		}
	})
	t.Cleanup(func() {
		u.mu.Lock()
		u.stopped = true
		if u.process != nil {
			_ = u.process.Signal(syscall.SIGTERM)
		}
		u.mu.Unlock()
		ended.Wait()
		data, err := os.ReadFile(u.log)
		if _, report, found := strings.Cut(string(data), "WARNING: DATA RACE"); found {
			report, _, _ = strings.Cut(report, "==================")
			t.Errorf("data race in %s:%s", name, report)
		}
		if err == nil && t.Failed() {
			lines := strings.Split(string(data), "\n")
			t.Logf("the end of the log of %s, started %d times:\n%s", name, u.starts, strings.Join(lines[max(0, len(lines)-40):], "\n"))
		}
	})
	return u
}

// run runs the process once and reports whether it is to be started again.
func (u *Unit) run(t *testing.T) bool {
	log, err := os.OpenFile(u.log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Error(err)
		return false
	}
	defer log.Close()
	command := exec.Command(u.program, u.args...)
	command.Stdout, command.Stderr = log, log
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	u.mu.Lock()
	if u.stopped {
		u.mu.Unlock()
		return false
	}
	err = command.Start()
	if err == nil {
		u.process = command.Process
		u.starts++
	}
	u.mu.Unlock()
	if err != nil {
		t.Error(err)
		return false
	}
	_ = command.Wait() // its log shows why it exited
	u.mu.Lock()
	defer u.mu.Unlock()
	u.process = nil
	return !u.stopped
}

// Kill kills the process with SIGKILL, as the kernel does when it runs out of memory. The
// unit then restarts it.
func (u *Unit) Kill(t *testing.T) {
	t.Helper()
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.process == nil {
		return // it has exited and is about to be restarted
	}
	if err := u.process.Signal(syscall.SIGKILL); err != nil && !errors.Is(err, os.ErrProcessDone) {
		t.Fatal(err)
	}
}

// Started returns how often the process was started.
func (u *Unit) Started() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.starts
}

// Restart ends the process and waits until the next one is started.
func (u *Unit) Restart(t *testing.T) {
	t.Helper()
	before := u.Started()
	u.Signal(t, syscall.SIGTERM)
	testkit.Eventually(t, "the restart of "+u.name, func() bool { return u.Started() != before })
}

// Signal sends signal to the process. It fails the test if no process is running.
func (u *Unit) Signal(t *testing.T, signal os.Signal) {
	t.Helper()
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.process == nil {
		t.Fatalf("%s does not run", u.name)
	}
	testkit.Check(t, u.process.Signal(signal))
}
