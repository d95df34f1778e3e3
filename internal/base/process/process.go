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
	// Program is the path of the executable. [Beside] finds that of a reprosign program.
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
	err     error // the result of Wait; valid once exited is closed
}

// Start starts a program.
func Start(c Command) (*Process, error) {
	p := &Process{command: exec.Command(c.Program, c.Args...), exited: make(chan struct{})} //nolint:noctx // Stop ends it, in an order
	p.command.Stdin = c.Stdin
	p.command.Stdout = c.Stdout
	p.command.Stderr = c.Stderr
	p.command.Env = append(os.Environ(), c.Env...)
	p.command.WaitDelay = pipeGrace
	// Setpgid keeps a terminal interrupt from reaching the child, so that the caller can
	// stop its programs in order. Pdeathsig terminates the child if the caller dies.
	p.command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := p.spawn(); err != nil {
		return nil, fmt.Errorf("starting %s: %w", filepath.Base(c.Program), err)
	}
	return p, nil
}

// spawn starts the process from a locked OS thread that lives as long as the process. The
// kernel sends Pdeathsig when the forking thread exits, not when the whole parent does.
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

// Exited returns a channel that is closed when the process has exited.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Ended describes how the process exited, such as "exit status 1". Call it only after the
// process has exited.
func (p *Process) Ended() string {
	if p.err != nil {
		return p.err.Error()
	}
	return "exit status 0"
}

// Stop sends SIGTERM to the process, and waits until it has exited. After timeout, it kills
// the process's whole group.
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

// Beside returns the path of another reprosign program. It looks in the directory of the
// running executable, and then in PATH.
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
