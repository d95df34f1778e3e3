package scaffold

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
)

// maxNeeds keeps the list of packages short enough for a build file.
const maxNeeds = 100

// literalName matches the name of a library, header or program that has no variable in it.
var literalName = regexp.MustCompile(`\A[A-Za-z][\w.+/-]{0,79}\z`)

// Path patterns for the kinds of files that builds require, as in [apt.Need]. % stands for
// the name.
var (
	asModule  = []string{"lib/pkgconfig/%.pc", "share/pkgconfig/%.pc"}
	asLibrary = []string{"lib/lib%.so", "lib/lib%.a"}
	asHeader  = []string{"include/%"}
	asProgram = []string{"bin/%", "sbin/%"}
)

// need records in the draft of a build file that the build requires any one of names, at
// one of the path patterns in places. [draft.lookUpNeeds] later finds the Debian packages
// that have such files. need ignores names that are not literal, and needs beyond maxNeeds.
func (d *draft) need(places []string, names ...string) {
	var n apt.Need
	for _, name := range names[:min(len(names), maxNeeds)] {
		if !literalName.MatchString(name) {
			continue
		}
		if n.Name == "" {
			n.Name = name
		}
		for _, place := range places {
			n.Paths = append(n.Paths, strings.ReplaceAll(place, "%", name))
		}
	}
	known := slices.ContainsFunc(d.needs, func(other apt.Need) bool { return slices.Equal(other.Paths, n.Paths) })
	if n.Name != "" && !known && len(d.needs) < maxNeeds {
		d.needs = append(d.needs, n)
	}
}

var versionBound = regexp.MustCompile(`[<>=!]+\s*\S+`)

// needModules records each module in a pkg-config list such as "glib-2.0 >= 2.40 zlib".
func (d *draft) needModules(list string) {
	for _, name := range wordsOf(versionBound.ReplaceAllString(list, " ")) {
		d.need(asModule, name)
	}
}

// wordsOf splits an argument, and drops its quotes.
func wordsOf(argument string) []string {
	return strings.FieldsFunc(argument, func(r rune) bool { return strings.ContainsRune(" \t\n\\,[]\"'", r) })
}

// lookUpNeeds adds the Debian packages that provide d.needs. Failures and unmet needs
// become notes.
func (d *draft) lookUpNeeds(ctx context.Context, o Options) {
	if len(d.needs) == 0 {
		return
	}
	var found *apt.Provision
	c, err := o.Archives()
	if err == nil {
		found, err = apt.Provide(ctx, c, d.packages, d.needs)
	}
	if err != nil {
		d.notef("no packages were looked up: %v", err)
		found = &apt.Provision{}
		for _, n := range d.needs {
			found.Unmet = append(found.Unmet, n.Name)
		}
	}
	d.install(found.Packages...)
	if len(found.Unread) > 0 {
		d.notef("packages were guessed from their names, because the mirror has no current %s", words.And(found.Unread))
	}
	if len(found.Unmet) == 0 {
		return
	}
	d.notef("the project also looks for %s; if the build fails because of that, add what is missing to packages", words.And(slices.Compact(slices.Sorted(slices.Values(found.Unmet)))))
}

// tool lists the Debian packages, separated by spaces, that a project requires if its files
// match the regular expression pattern.
type tool struct{ pattern, packages string }

// docBookTools maps DocBook's programs to their packages, including the schemas and style
// sheets. The programs would otherwise download these, and a build has no network.
var docBookTools = []tool{
	{`\bxsltproc\b`, "xsltproc docbook-xsl docbook-xml"},
	{`\ba2x\b`, "asciidoc-base docbook-xsl docbook-xml"},
}

// installTools adds to the draft the packages of each of tools whose pattern matches text.
func (d *draft) installTools(tools []tool, text string) {
	for _, t := range tools {
		if regexp.MustCompile(t.pattern).MatchString(text) {
			d.install(strings.Fields(t.packages)...)
		}
	}
}

// call is the use of a macro or function.
type call struct {
	name string
	args []string // at least one
	// rest is up to 600 bytes of the text after the opening parenthesis, which may extend
	// beyond the call.
	rest string
}

// arg returns argument n, counted from zero, or "" if the call has fewer.
func (c call) arg(n int) string {
	if n < len(c.args) {
		return c.args[n]
	}
	return ""
}

// calls returns the calls in text, which is m4, Meson or CMake code, whose names match the
// regular expression names.
func calls(text, names string) []call {
	const maxCall = 600 // bytes; calls can be nested, so without a limit the time would be quadratic
	var found []call
	for _, at := range regexp.MustCompile(`\b(`+names+`)\s*\(`).FindAllStringSubmatchIndex(text, -1) {
		rest := text[at[1]:min(len(text), at[1]+maxCall)]
		found = append(found, call{name: text[at[2]:at[3]], args: splitArguments(rest), rest: rest})
	}
	return found
}

// splitArguments splits text at the commas outside brackets, up to the parenthesis that
// closes the call.
func splitArguments(text string) []string {
	var args []string
	var depth, start int
	for i, r := range text {
		switch {
		case r == '(' || r == '[':
			depth++
		case depth > 0 && (r == ')' || r == ']'):
			depth--
		case r == ')':
			return append(args, strings.TrimSpace(text[start:i]))
		case depth == 0 && r == ',':
			args = append(args, strings.TrimSpace(text[start:i]))
			start = i + 1
		}
	}
	return append(args, strings.TrimSpace(text[start:]))
}
