package process

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
)

// Tool is a program of the system that runs with an environment of its own.
type Tool struct {
	Program string
	Args    []string
	Env     []string // the whole environment
	Streams
	// Detached takes the terminal from the program and its children, so that they fail instead
	// of asking a question that nobody answers.
	Detached bool
}

// Run runs the tool until it ends. If ctx ends first, the tool is killed, and the error is the
// cause of ctx.
func (t Tool) Run(ctx context.Context) error {
	command := exec.CommandContext(ctx, t.Program, t.Args...)
	command.Env = t.Env
	command.Stdin, command.Stdout, command.Stderr = t.Stdin, t.Stdout, t.Stderr
	if t.Detached {
		command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	}
	// A child may stay and keep the standard error open, as a shared connection of ssh does.
	// The standard output is never cut off.
	if t.Stdout == nil {
		command.WaitDelay = pipeGrace
	}
	err := command.Run()
	switch {
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		return err
	}
}
