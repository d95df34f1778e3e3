package pacman

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// sizeInterval is how often the file of an XferCommand is measured.
const sizeInterval = 20 * time.Millisecond

// external downloads with an XferCommand. Its output is dropped, because it may quote the URL.
func external(command []string) downloader {
	return func(ctx context.Context, address string, limit int64) ([]byte, error) {
		dir, err := os.MkdirTemp("", "reprosign-verify-")
		if err != nil {
			return nil, err
		}
		defer func() { _ = os.RemoveAll(dir) }()
		file := filepath.Join(dir, path.Base(address)) // also where a command without %o writes
		tool := process.Tool{Program: command[0], Dir: dir, Detached: true}
		for _, arg := range command[1:] {
			switch arg {
			case "%u":
				arg = address
			case "%o":
				arg = file
			}
			tool.Args = append(tool.Args, arg)
		}
		ctx, stop := context.WithCancelCause(ctx)
		defer stop(nil)
		go func() { stop(awaitTooLarge(ctx, file, limit)) }()
		switch err := tool.Run(ctx); {
		case err == nil:
			return readFile(file, limit)
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		default: // no exit status means "not found" to every program
			return nil, fmt.Errorf("%w, or the file is missing: XferCommand: %w", errRefused, err)
		}
	}
}

// awaitTooLarge returns when a file has more than limit bytes, or ctx ends.
func awaitTooLarge(ctx context.Context, file string, limit int64) error {
	ticker := time.NewTicker(sizeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
			if info, err := os.Stat(file); err == nil && info.Size() > limit {
				return installcheck.ErrTooLarge
			}
		}
	}
}

// splitWords splits a command as pacman does, to which a backslash is special only before a quote.
func splitWords(command string) (words []string) {
	var word []byte
	var quote byte
	inWord := false
	isQuote := func(c byte) bool { return (c == '"' || c == '\'') && (quote == 0 || c == quote) }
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
