package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"golang.org/x/term"

	"github.com/reprosign/reprosign/internal/base/words"
)

// colors of the words that begin a line; without color the words stay.
var colors = map[string]string{"error": "31", "warning": "33", "hint": "36", "ok": "32", "problem": "31", "stopped": "1;31", "LOOSER": "1;33"}

// say writes one line for a person to standard error.
func (a *app) say(word, text string) {
	a.writeLine(a.stderr, word, text)
}

// print writes a line of the result. What it prints came from others:
// nothing in it may move the cursor.
func (a *app) print(format string, args ...any) {
	fmt.Fprintln(a.stdout, words.Plain(fmt.Sprintf(format, args...)))
}

// printStep writes a result that begins with a word such as ok.
func (a *app) printStep(word, text string) {
	a.writeLine(a.stdout, word, text)
}

// releaseID matches an id where a message names a release, but no digest of a file, path or URL.
// Its groups are what stays: commands take the first 12 digits too.
var releaseID = regexp.MustCompile(`((?:^|release |reprosign (?:wait|status|explain|retry) )[0-9a-f]{12})[0-9a-f]{52}($|[ :;,])`)

func (a *app) writeLine(w io.Writer, word, text string) {
	if a.shortIDs && isTerminal(w) {
		text = releaseID.ReplaceAllString(text, "$1$2")
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	a.display.Above(func() { fmt.Fprintf(w, "%s %s\n", a.paint(w, word), words.Plain(text)) })
}

// paint returns the word with its colon, colored if w shows colors.
func (a *app) paint(w io.Writer, word string) string {
	if code := colors[word]; code != "" && a.colored(w) {
		return "\x1b[" + code + "m" + word + ":\x1b[0m"
	}
	return word + ":"
}

func (a *app) colored(w io.Writer) bool {
	switch a.settings.Color {
	case "always":
		return true
	case "never":
		return false
	}
	// https://no-color.org: any value but the empty one.
	off := slices.ContainsFunc(a.environ, func(v string) bool { return strings.HasPrefix(v, "NO_COLOR=") && v != "NO_COLOR=" })
	return !off && isTerminal(w)
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// printJSON writes a result for programs.
func (a *app) printJSON(v any) error {
	data, err := json.Marshal(v, json.Deterministic(true), jsontext.WithIndent("  "))
	if err != nil {
		return fmt.Errorf("writing the result: %w", err)
	}
	_, err = fmt.Fprintln(a.stdout, string(data))
	return err
}

// withResult runs work that explains itself to a person as it goes. With the output json, this text
// goes to standard error, and the result of the work to standard output.
func (a *app) withResult(output string, work func() (any, error)) error {
	stdout := a.stdout
	if output == "json" {
		a.stdout = a.stderr
	}
	result, err := work()
	a.stdout = stdout
	if err != nil || output != "json" {
		return err
	}
	return a.printJSON(result)
}
