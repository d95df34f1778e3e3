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
