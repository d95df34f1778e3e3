package input

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/term"
)

// This file reads input from the user's terminal, even if standard input is redirected.
//
// Call [AskLine], or [AskSecret] for input that must not be echoed.

// ErrNoTerminal reports that the process has no controlling terminal.
var ErrNoTerminal = errors.New("no terminal")

// AskSecret prints question, and reads a line without echoing it.
func AskSecret(ctx context.Context, question string) ([]byte, error) {
	return ask(ctx, question, func(terminal *os.File) ([]byte, error) {
		text, err := term.ReadPassword(int(terminal.Fd()))
		fmt.Fprintln(terminal)
		return text, err
	})
}

// AskLine prints question, and returns the entered line without surrounding white space.
func AskLine(ctx context.Context, question string) (string, error) {
	text, err := ask(ctx, question, func(terminal *os.File) ([]byte, error) {
		// The terminal delivers one line for each read, so the buffer cannot swallow the
		// next line.
		return bufio.NewReader(terminal).ReadBytes('\n')
	})
	return strings.TrimSpace(string(text)), err
}

// ask prints question on the terminal, and returns the result of read. It returns early if
// ctx ends.
func ask(ctx context.Context, question string, read func(*os.File) ([]byte, error)) ([]byte, error) {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoTerminal, err)
	}
	defer terminal.Close()
	fd := int(terminal.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return nil, fmt.Errorf("asking at the terminal: %w", err)
	}
	fmt.Fprintf(terminal, "%s: ", question)
	type answer struct {
		text []byte
		err  error
	}
	answered := make(chan answer, 1)
	go func() {
		text, err := read(terminal)
		answered <- answer{text, err}
	}()
	select {
	case got := <-answered:
		return got.text, got.err
	// The read stays blocked until the program exits. Restore the terminal, so that echo is
	// on afterwards.
	case <-ctx.Done():
		fmt.Fprintln(terminal)
		return nil, errors.Join(ctx.Err(), term.Restore(fd, before))
	}
}
