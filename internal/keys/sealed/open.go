package sealed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/base/words"
)

// ErrTooFewShares means that fewer valid shares were given than the threshold requires.
var ErrTooFewShares = errors.New("too few shares")

// Shares specifies the sources of the shares for [File.Open]. A share is one holder's part
// of the key of a sealed file, as a line of text. A file opens with a threshold of shares.
type Shares struct {
	// Files are paths in the syntax of [config.ReadSecretFile]. Each file has one or more
	// shares, one per line.
	Files []string
	// Ask prompts a person for a share if the files have too few. An empty answer or
	// [input.ErrNoTerminal] ends the prompting. It may be nil.
	Ask func(ctx context.Context, question string) ([]byte, error)
	// Warn is called for each invalid share that was not already reported in a prompt or in
	// the error. It may be nil.
	Warn func(format string, args ...any)
	// Opened is called with the file once the shares have opened it. It should show the
	// fingerprint and threshold, because a dishonest holder can substitute a file that
	// needs only their own share. It may be nil.
	Opened func(*File)
}

// Open decrypts the file. Bad shares do no harm if there are enough good ones. Otherwise
// the error wraps [ErrTooFewShares]. It names the holders whose share is missing, and the
// bad shares, except those that were shown in a prompt that the user answered. The caller
// must close the result.
func (f *File) Open(ctx context.Context, from Shares) (*Opened, error) {
	if err := forbidCoreDumps(); err != nil {
		return nil, err
	}
	c := newCollection(f)
	defer c.wipe()
	for _, path := range from.Files {
		c.read(path)
		if err := ctx.Err(); err != nil { // reading a pipe can take long
			return nil, err
		}
	}
	if from.Ask != nil {
		if err := c.ask(ctx, from.Ask); err != nil {
			return nil, err
		}
	}
	if len(c.good) < f.Threshold {
		return nil, c.tooFewError()
	}
	if from.Warn != nil {
		for _, err := range c.bad {
			from.Warn("%v", err)
		}
	}
	o, err := f.openWith(c.good)
	if err == nil && from.Opened != nil {
		from.Opened(f)
	}
	return o, err
}

// collection accumulates the shares that were given for a file.
type collection struct {
	file *File
	good map[int][]byte // values, by the holder's index
	bad  []error
}

func newCollection(f *File) *collection {
	return &collection{file: f, good: map[int][]byte{}}
}

// read adds the shares in the file at path, and records problems in c.bad.
func (c *collection) read(path string) {
	if strings.Contains(path, sharePrefix) {
		c.bad = append(c.bad, errors.New("a share was given in place of a file's name and is not used; others can see arguments, so replace the shares"))
		return
	}
	text, err := config.ReadSecretFile(path)
	if err != nil {
		c.bad = append(c.bad, err)
		return
	}
	defer clear(text)
	switch {
	case bytes.HasPrefix(text, []byte(formatName)):
		c.bad = append(c.bad, fmt.Errorf("%s: a sealed file, not a share", path))
	case IsEncrypted(text):
		c.bad = append(c.bad, fmt.Errorf("%s: still encrypted; decrypt it with age -d", path))
	case !bytes.Contains(text, []byte(sharePrefix)):
		c.add(path, text) // report one error, not one per line
	default:
		for line := range bytes.Lines(text) {
			line = bytes.TrimSpace(line)
			if len(line) > 0 && line[0] != '#' {
				c.add(path, line)
			}
		}
	}
}

func (c *collection) add(source string, line []byte) {
	index, value, err := c.file.verify(line)
	if _, repeated := c.good[index]; err == nil && repeated {
		clear(value)
		err = fmt.Errorf("the share of %s is repeated, and counts once", c.file.Holders[index].Name)
	}
	if err != nil {
		c.bad = append(c.bad, fmt.Errorf("%s: %w", source, err))
		return
	}
	c.good[index] = value
}

// ask asks until there are enough shares or the person gives up.
func (c *collection) ask(ctx context.Context, ask func(context.Context, string) ([]byte, error)) error {
	for len(c.good) < c.file.Threshold {
		answer, err := ask(ctx, c.question())
		if errors.Is(err, input.ErrNoTerminal) || errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("asking for a share: %w", err)
		}
		line := bytes.TrimSpace(answer)
		if len(line) == 0 {
			return nil
		}
		c.bad = nil // the prompt has reported them
		c.add("what you entered", line)
		clear(answer)
	}
	return nil
}

// question returns the prompt for the next share, preceded by a warning for each rejected
// share.
func (c *collection) question() string {
	var q strings.Builder
	for _, err := range c.bad {
		fmt.Fprintln(&q, "warning:", words.Plain(err.Error()))
	}
	fmt.Fprintf(&q, "Share %d of %d for %q, from %s (not shown; Enter to stop)", len(c.good)+1, c.file.Threshold, c.file.Label, words.Or(c.missing()))
	return q.String()
}

// missing returns the holders from whom there is no good share.
func (c *collection) missing() []string {
	var names []string
	for i, h := range c.file.Holders {
		if _, given := c.good[i]; !given {
			names = append(names, h.Name)
		}
	}
	return names
}

func (c *collection) tooFewError() error {
	err := fmt.Errorf("%w for %q: %d of %d; %d more required, from %s", ErrTooFewShares, c.file.Label,
		len(c.good), c.file.Threshold, c.file.Threshold-len(c.good), words.Or(c.missing()))
	return failure.Advise(failure.New(failure.Denied, errors.Join(append(c.bad, err)...)),
		"holders run reprosign share decrypt with a current copy of the sealed file on their own machines; pass each result with --share FILE")
}

func (c *collection) wipe() {
	for _, value := range c.good {
		clear(value)
	}
}
