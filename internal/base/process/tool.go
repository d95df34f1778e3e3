package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// pipeGrace is how long to wait, after a program has exited, for its children to close its
// output pipes.
const pipeGrace = 2 * time.Second

// Tool is an external program that is run once.
type Tool struct {
	Program string
	Args    []string
	Dir     string   // the working directory; empty is the caller's
	Env     []string // the whole environment; nil is the caller's
	Streams
	// ExtraFiles become the program's file descriptors from 3 on.
	ExtraFiles []*os.File
	// Detached runs the program without a controlling terminal, so that it and its children
	// fail instead of waiting at a prompt. It has no effect on Windows.
	Detached bool
	// Untrusted prevents the program's children from delaying the caller by keeping its
	// output open, even if that truncates the standard output.
	Untrusted bool
}

// Run runs the tool until it ends. If ctx ends first, the tool is killed, and the error is the
// cause of ctx.
func (t Tool) Run(ctx context.Context) error {
	command := exec.CommandContext(ctx, t.Program, t.Args...)
	command.Dir = t.Dir
	command.Env = t.Env
	command.Stdin = t.Stdin
	command.Stdout = t.Stdout
	command.Stderr = t.Stderr
	command.ExtraFiles = t.ExtraFiles
	if t.Detached {
		detach(command)
	}
	// A child may outlive the tool and keep the standard error open, as an ssh control
	// master does. Limit that wait, unless it could truncate the standard output of a
	// trusted tool.
	if t.Stdout == nil || t.Untrusted {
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

// Output runs the tool like [Tool.Run], and returns its output even after an error. stderr
// is trimmed of surrounding white space. The output's size is not limited, so the tool must
// be trusted.
func (t Tool) Output(ctx context.Context) (stdout, stderr string, err error) {
	var out, errs strings.Builder
	t.Stdout = &out
	t.Stderr = &errs
	err = t.Run(ctx)
	return out.String(), strings.TrimSpace(errs.String()), err
}

// ExitStatus returns the exit status in an error of [Tool.Run]. It returns -1 if err has
// none, as when err is nil, the tool did not start, or a signal killed it.
func ExitStatus(err error) int {
	exit, hasRun := errors.AsType[*exec.ExitError](err)
	if !hasRun {
		return -1
	}
	return exit.ExitCode()
}

// Streams are the standard streams of a program.
type Streams struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Run runs a [Tool] in the caller's directory and environment. Its error names the program.
func Run(ctx context.Context, s Streams, program string, args ...string) error {
	tool := Tool{Program: program, Args: args, Streams: s}
	if err := tool.Run(ctx); err != nil {
		return fmt.Errorf("running %s: %w", filepath.Base(program), err)
	}
	return nil
}

// Find returns the path of a program in PATH, or an empty string.
func Find(program string) string {
	path, err := exec.LookPath(program)
	if err != nil {
		return ""
	}
	return path
}
