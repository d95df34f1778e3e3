// Package prompt asks a person at the terminal, wherever standard input comes from.
//
// Call [Line], or [Secret] for what must not be shown.
package prompt

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/term"
)

// ErrNoTerminal says that there is nobody to ask.
var ErrNoTerminal = errors.New("no terminal")

// Secret asks for a secret, which is not shown while it is typed.
func Secret(ctx context.Context, question string) ([]byte, error) {
	return ask(ctx, question, func(terminal *os.File) ([]byte, error) {
		text, err := term.ReadPassword(int(terminal.Fd()))
		fmt.Fprintln(terminal)
		return text, err
	})
}

// Line asks for a line and returns it without spaces at its ends.
func Line(ctx context.Context, question string) (string, error) {
	text, err := ask(ctx, question, func(terminal *os.File) ([]byte, error) {
		// The terminal gives one line at a time, so nothing of the next one is lost.
		return bufio.NewReader(terminal).ReadBytes('\n')
	})
	return strings.TrimSpace(string(text)), err
}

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
	case <-ctx.Done(): // the program ends, and with it the reading; the terminal stays, and shall show what is typed
		fmt.Fprintln(terminal)
		return nil, errors.Join(ctx.Err(), term.Restore(fd, before))
	}
}
