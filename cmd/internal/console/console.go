// Package console has what the commands of reprosign and reprosign-verify share: how they print
// results and errors, and their common flags.
package console

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"golang.org/x/term"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/pure/level"
)

// Console prints results on standard output, and all else on standard error.
type Console struct {
	Stdout, Stderr io.Writer

	Color    string // "always" or "never"; with any other value, terminals get colors
	NoColor  bool   // the variable NO_COLOR is not empty, see https://no-color.org
	ShortIDs bool   // messages at a terminal shorten the ids of releases

	// Above, if set, runs each write of a message, to keep it out of a live display.
	Above func(write func())
	// RewordHint, if set, fits each hint to the program.
	RewordHint func(string) string
	// Program, if set, begins each message that does not already begin with it. A hook needs that, because its
	// messages appear among the messages of another program.
	Program string

	writing sync.Mutex // held for each message: several goroutines report

	holding sync.Mutex // guards held
	held    *[]string  // the hints since HoldHints; nil if hints are printed at once
}

// colors of the words that begin a line; without color the words stay.
var colors = map[string]string{"error": "31", "warning": "33", "hint": "36", "ok": "32", "problem": "31", "stopped": "1;31", "LOOSER": "1;33"}

// Say writes one line for a person to standard error.
func (c *Console) Say(word, text string) {
	if word == "hint" && c.holdHint(text) {
		return
	}
	if word == "hint" && c.RewordHint != nil {
		text = c.RewordHint(text)
	}
	c.writeLine(c.Stderr, word, text)
}

// HoldHints keeps all hints back until release is called, so that they follow a command's result.
func (c *Console) HoldHints() (release func()) {
	var hints []string
	c.setHeld(&hints)
	return func() {
		c.setHeld(nil)
		for _, text := range hints {
			c.Say("hint", text)
		}
	}
}

func (c *Console) setHeld(hints *[]string) {
	c.holding.Lock()
	defer c.holding.Unlock()
	c.held = hints
}

// holdHint keeps a hint for later if hints are held, and reports whether they are.
func (c *Console) holdHint(text string) bool {
	c.holding.Lock()
	defer c.holding.Unlock()
	if c.held == nil {
		return false
	}
	*c.held = append(*c.held, text)
	return true
}

// Warnf tells of something that does not stop the command.
func (c *Console) Warnf(format string, args ...any) { c.Say("warning", fmt.Sprintf(format, args...)) }

// Donef tells what the command has achieved.
func (c *Console) Donef(format string, args ...any) { c.Say("ok", fmt.Sprintf(format, args...)) }

// Notef gives information that is neither the result nor a next step.
func (c *Console) Notef(format string, args ...any) { c.Say("note", fmt.Sprintf(format, args...)) }

// Hintf tells what the user may do next.
func (c *Console) Hintf(format string, args ...any) { c.Say("hint", fmt.Sprintf(format, args...)) }

// Printf writes a line of the result. What it prints came from others:
// nothing in it may move the cursor.
func (c *Console) Printf(format string, args ...any) {
	fmt.Fprintln(c.Stdout, words.Plain(fmt.Sprintf(format, args...)))
}

// PrintStep writes a result that begins with a word such as ok.
func (c *Console) PrintStep(word, text string) {
	c.writeLine(c.Stdout, word, text)
}

// PrintNotes writes the caveats of a result.
func (c *Console) PrintNotes(caveats []string) {
	for _, caveat := range level.Shorten(caveats) {
		c.PrintStep("note", caveat)
	}
}

// PrintJSON writes a result for programs.
func (c *Console) PrintJSON(v any) error {
	data, err := json.Marshal(v, json.Deterministic(true), jsontext.WithIndent("  "))
	if err != nil {
		return fmt.Errorf("writing the result: %w", err)
	}
	_, err = fmt.Fprintln(c.Stdout, string(data))
	return err
}

// releaseID matches an id where a message names a release, but no digest of a file, path or URL.
// Its groups are what stays: commands take the first 12 digits too.
var releaseID = regexp.MustCompile("((?:^|release |reprosign (?:wait|status|explain|retry) )[0-9a-f]{12})[0-9a-f]{52}($|[ :;,`])")

func (c *Console) writeLine(w io.Writer, word, text string) {
	if c.ShortIDs && IsTerminal(w) {
		text = releaseID.ReplaceAllString(text, "$1$2")
	}
	label := c.Paint(w, word)
	if c.Program != "" && word != c.Program && !strings.HasPrefix(text, c.Program) {
		label = c.Program + ": " + label
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	write := func() { fmt.Fprintf(w, "%s %s\n", label, words.Plain(text)) }
	if c.Above != nil {
		c.Above(write)
	} else {
		write()
	}
}

// Paint returns the word with its colon, colored if w shows colors.
func (c *Console) Paint(w io.Writer, word string) string {
	if code := colors[word]; code != "" && c.colored(w) {
		return "\x1b[" + code + "m" + word + ":\x1b[0m"
	}
	return word + ":"
}

func (c *Console) colored(w io.Writer) bool {
	switch c.Color {
	case "always":
		return true
	case "never":
		return false
	}
	return !c.NoColor && IsTerminal(w)
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
