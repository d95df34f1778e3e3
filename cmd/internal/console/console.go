// Package console provides the output of results and errors, and the common flags, for the
// commands of reprosign and reprosign-verify.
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

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Console prints a command's results on standard output, and its diagnostics on standard
// error. A message is a line of the form "word: text", with a label such as error or hint,
// which [Console.Say] or [Console.PrintStep] writes. It never shows the password in a URL.
type Console struct {
	Stdout, Stderr io.Writer

	Color    string // "always" or "never"; with any other value, terminals get colors
	NoColor  bool   // the variable NO_COLOR is not empty, see https://no-color.org
	ShortIDs bool   // messages at a terminal shorten the ids of releases

	// Above, if set, is called with each write of a message, so that it can print the
	// message above a live progress display.
	Above func(write func())
	// RewordHint, if set, rewrites each hint for the current program.
	RewordHint func(string) string
	// Program, if set, is printed before a message's label, unless the label equals it or
	// the text begins with it. A package manager's hook needs this, because its messages
	// appear among those of another program.
	Program string

	writing sync.Mutex // serializes messages from concurrent goroutines

	holding sync.Mutex // guards held
	held    *[]string  // the hints since HoldHints; nil if hints are printed at once
}

// colors maps a message's label to its ANSI color code.
var colors = map[string]string{"error": "31", "warning": "33", "hint": "36", "ok": "32", "problem": "31", "stopped": "1;31", "LOOSER": "1;33"}

// Say writes the message "word: text" to standard error. If word is "hint", the message may
// be deferred; see [Console.HoldHints].
func (c *Console) Say(word, text string) {
	if word == "hint" && c.holdHint(text) {
		return
	}
	if word == "hint" && c.RewordHint != nil {
		text = c.RewordHint(text)
	}
	c.writeLine(c.Stderr, word, text)
}

// HoldHints defers all hints until release is called, so that they follow a command's
// result.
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

// holdHint queues text and returns true if hints are being deferred.
func (c *Console) holdHint(text string) bool {
	c.holding.Lock()
	defer c.holding.Unlock()
	if c.held == nil {
		return false
	}
	*c.held = append(*c.held, text)
	return true
}

// Warnf prints a warning about a problem that does not stop the command.
func (c *Console) Warnf(format string, args ...any) { c.Say("warning", fmt.Sprintf(format, args...)) }

// Donef prints a message about a step that succeeded.
func (c *Console) Donef(format string, args ...any) { c.Say("ok", fmt.Sprintf(format, args...)) }

// Notef prints information that is neither the result nor a next step.
func (c *Console) Notef(format string, args ...any) { c.Say("note", fmt.Sprintf(format, args...)) }

// Hintf prints a suggestion for the user's next step.
func (c *Console) Hintf(format string, args ...any) { c.Say("hint", fmt.Sprintf(format, args...)) }

// Printf writes a line of the result to standard output. The text may be untrusted, so it
// is sanitized to keep it from moving the cursor.
func (c *Console) Printf(format string, args ...any) {
	fmt.Fprintln(c.Stdout, words.Plain(fmt.Sprintf(format, args...)))
}

// PrintStep writes "word: text" to standard output, with a word such as ok.
func (c *Console) PrintStep(word, text string) {
	c.writeLine(c.Stdout, word, text)
}

// PrintNotes writes caveats, the warnings that accompany a verification result, to standard
// output as notes. It omits those that [policy.ShortenLevel] finds redundant.
func (c *Console) PrintNotes(caveats []string) {
	for _, caveat := range policy.ShortenLevel(caveats) {
		c.PrintStep("note", caveat)
	}
}

// PrintJSON writes v to standard output as indented JSON.
func (c *Console) PrintJSON(v any) error {
	data, err := json.Marshal(v, json.Deterministic(true), jsontext.WithIndent("  "))
	if err != nil {
		return fmt.Errorf("writing the result: %w", err)
	}
	_, err = fmt.Fprintln(c.Stdout, string(data))
	return err
}

// releaseID matches a 64-digit release ID at the start of a message, after the word
// "release" or as the argument of certain commands, so that it leaves digests in paths and
// URLs alone. Its groups capture the text to keep, with the first 12 digits of the ID,
// which commands also accept.
var releaseID = regexp.MustCompile("((?:^|release |reprosign (?:wait|status|explain|retry) )[0-9a-f]{12})[0-9a-f]{52}($|[ :;,`])")

func (c *Console) writeLine(w io.Writer, word, text string) {
	text = words.HideSecrets(text)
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

// Paint returns word followed by a colon, in color if word has one and colors are enabled
// for w.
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
