//go:build linux

package process

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"time"
)

// Command is a program to start.
type Command struct {
	// Program is its path; [Beside] finds a program of reprosign.
	Program string
	Args    []string
	// Env lists variables, as NAME=value, that the program gets in addition to the caller's environment.
	Env []string
	// Stdin, Stdout and Stderr may be nil.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Process is a running program.
type Process struct {
	command *exec.Cmd
	exited  chan struct{}
	err     error // how it ended; valid once exited is closed
}

// Start starts a program.
func Start(c Command) (*Process, error) {
	p := &Process{command: exec.Command(c.Program, c.Args...), exited: make(chan struct{})} //nolint:noctx // Stop ends it, in an order
	p.command.Stdin = c.Stdin
	p.command.Stdout = c.Stdout
	p.command.Stderr = c.Stderr
	p.command.Env = append(os.Environ(), c.Env...)
	p.command.WaitDelay = pipeGrace
	// Its own process group, so that an interrupt at the terminal reaches the caller
	// alone, which then ends the programs in order; and no life beyond the caller.
	p.command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := p.spawn(); err != nil {
		return nil, fmt.Errorf("starting %s: %w", filepath.Base(c.Program), err)
	}
	return p, nil
}

// spawn starts the process on a thread that lives as long as it: the kernel
// takes the end of the thread that forked for the end of the parent.
func (p *Process) spawn() error {
	started := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := p.command.Start()
		started <- err
		if err != nil {
			return
		}
		p.err = p.command.Wait()
		close(p.exited)
	}()
	return <-started
}

// Exited is closed when the process has ended.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Ended says how the process ended. Call it only after that.
func (p *Process) Ended() string {
	if p.err != nil {
		return p.err.Error()
	}
	return "exit status 0"
}

// Stop asks the process to end. If it does not within timeout, it is killed with all that
// it started.
func (p *Process) Stop(timeout time.Duration) {
	_ = p.command.Process.Signal(syscall.SIGTERM) // it may be gone already
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-p.exited:
	case <-timer.C:
		_ = syscall.Kill(-p.command.Process.Pid, syscall.SIGKILL)
		<-p.exited
	}
}

// Beside returns the path of a program of reprosign: beside the running one, or else in PATH.
func Beside(program string) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("finding the programs: %w", err)
	}
	path := filepath.Join(filepath.Dir(self), program)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	path, err = exec.LookPath(program)
	if errors.Is(err, exec.ErrNotFound) {
		return "", fmt.Errorf("%s is neither in %s nor in PATH; install all programs of reprosign in one directory", program, filepath.Dir(self))
	}
	return path, err
}
