package process

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
)

// Streams are what a program reads and writes.
type Streams struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Run runs a program of the system, such as an editor, until it ends.
func Run(ctx context.Context, s Streams, program string, args ...string) error {
	command := exec.CommandContext(ctx, program, args...)
	command.Stdin, command.Stdout, command.Stderr = s.Stdin, s.Stdout, s.Stderr
	if err := command.Run(); err != nil {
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
