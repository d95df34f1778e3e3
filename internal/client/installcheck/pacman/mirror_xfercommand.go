package pacman

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// withXferCommand returns a [downloader] that runs command once for each file. command is
// the XferCommand of pacman.conf, an external download program, in which %u stands for the
// URL and %o for the output file. Its output is dropped, because it may quote a URL with a
// password.
func withXferCommand(command []string) downloader {
	return func(ctx context.Context, transfers []*transfer, limit int64) {
		for batch := range slices.Chunk(transfers, parallel) {
			var running sync.WaitGroup
			for _, t := range batch {
				running.Go(func() { t.err = runXferCommand(ctx, command, t, limit) })
			}
			running.Wait()
		}
	}
}

func runXferCommand(ctx context.Context, command []string, t *transfer, limit int64) error {
	args := slices.Clone(command)
	for i, arg := range args {
		switch arg {
		case "%u":
			args[i] = t.url
		case "%o":
			args[i] = t.file
		}
	}
	tool := withFileSizeLimit(limit, args...)
	tool.Dir = filepath.Dir(t.file) // for a command without %o
	tool.Streams = process.Streams{Stdin: installcheck.NoInput(), Stdout: io.Discard, Stderr: io.Discard}
	// Do not wait for children of the command that keep its output open.
	tool.Untrusted = true
	err := tool.Run(ctx)
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("XferCommand: %w", err)
	}
	// The programs have no common exit status for "not found", so the message names both causes.
	return fmt.Errorf("%w, or the file is missing: XferCommand: %w", errRefused, err)
}

// splitWords splits a command into words as pacman does. For pacman, a backslash is special only before a
// quote.
func splitWords(command string) (words []string) {
	var word []byte
	var quote byte
	inWord := false
	isQuote := func(c byte) bool { return (c == '"' || c == '\'') && (quote == 0 || c == quote) }
	// The extra space ends the last word, and keeps command[i+1] in range after a
	// backslash.
	command += " "
	for i := 0; i < len(command); i++ {
		c := command[i]
		isSpace := quote == 0 && (c == ' ' || c == '\t')
		switch {
		case isSpace && inWord:
			words = append(words, string(word))
			word = nil
		case isSpace:
		case c == '\\' && isQuote(command[i+1]):
			i++
			word = append(word, command[i])
		case isQuote(c) && quote == 0:
			quote = c
		case isQuote(c):
			quote = 0
		default:
			word = append(word, c)
		}
		inWord = !isSpace
	}
	return words
}
