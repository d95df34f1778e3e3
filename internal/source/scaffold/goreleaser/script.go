package goreleaser

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

// width is the column at which long lines of the generated shell script are wrapped.
const width = 116

// word is a part of a command: either shell code, or text that gets quoted.
type word struct{ code, text string }

// block is a sequence of shell commands, each a list of words.
type block [][]word

// add appends a command that consists of code, if not empty, followed by texts.
func (b *block) add(code string, texts ...string) {
	*b = append(*b, nil)
	b.extend(code, texts...)
}

// extend continues the last command.
func (b *block) extend(code string, texts ...string) {
	last := &(*b)[len(*b)-1]
	if code != "" {
		*last = append(*last, word{code: code})
	}
	for _, text := range texts {
		*last = append(*last, word{text: text})
	}
}

// sameCode reports whether two blocks differ only in their texts.
func sameCode(a, b block) bool {
	return slices.EqualFunc(a, b, func(a, b []word) bool {
		return slices.EqualFunc(a, b, func(a, b word) bool { return a.code == b.code })
	})
}

// takesValue matches flags that are followed by a value, such as -o and -ldflags.
var takesValue = regexp.MustCompile(`\A-([oC]|tags|[a-z]+flags)\z`)

// render returns the shell code of each command in b, quoted and wrapped.
func (t *translator) render(b block, indent string) []string {
	var lines []string
	for _, command := range b {
		var parts []string
		for i, w := range command {
			if w.code == "" {
				w.code = t.quote(w.text)
			}
			// Keep a flag's value, and a lone ".", on the same line as the preceding word.
			if i > 0 && (w.code == "." || takesValue.MatchString(parts[len(parts)-1])) {
				parts[len(parts)-1] += " " + w.code
			} else {
				parts = append(parts, w.code)
			}
		}
		lines = append(lines, strings.Join(wrapLines(indent, parts), " \\\n"))
	}
	return lines
}

// wrapLines joins parts with spaces, and starts a new line where the next part would exceed
// width. It never splits a part. Continuation lines are indented further.
func wrapLines(indent string, parts []string) []string {
	return words.Fill(indent, indent+"    ", parts, "", width)
}

// script returns the generated script: the definitions of variables and functions, the
// commands in start, and a loop that runs the commands in plans for each target platform.
func (t *translator) script(start block, plans []*plan) []string {
	// Render first, because that marks the variables that are used.
	main := append(t.render(start, ""), (&loop{t: t, plans: plans}).lines()...)
	lines := []string{MakeOut, "out=$PWD/" + Out + " work=$PWD/" + Out + "/.work"}
	for _, v := range t.variables {
		if v.used && v.definition != "" {
			lines = append(lines, v.name+"="+v.definition)
		}
	}
	if t.usesPlace {
		lines = append(lines, placeFunction)
	}
	return append(lines, main...)
}
