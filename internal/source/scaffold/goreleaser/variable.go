package goreleaser

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// variable is a shell variable of the generated script. During translation, strings refer
// to it by a placeholder: a single character from a Unicode private use area.
type variable struct {
	name       string
	definition string // shell code, or "" if it is set elsewhere
	// samples are two example values, with which [scope.evaluate] detects templates that
	// inspect or change the variable's value. They may be nil.
	samples []string
	// used is set once [translator.toShellVariables] has referred to the variable. The
	// script defines only used variables.
	used bool
}

const firstPlaceholder = '\U000F0000'

func isPlaceholder(r rune) bool { return r >= firstPlaceholder }

// placeholder returns the placeholder of the variable with the given name. It registers the
// variable on first use.
func (t *translator) placeholder(name, definition string, samples ...string) string {
	at := slices.IndexFunc(t.variables, func(v *variable) bool { return v.name == name })
	if at < 0 {
		at = len(t.variables)
		t.variables = append(t.variables, &variable{name: name, definition: definition, samples: samples})
	}
	return string(firstPlaceholder + rune(at))
}

// unknown returns the placeholder for a value that is available only in the project's own
// release job. The variable has no definition, and the samples "" and "Some.value".
func (t *translator) unknown() string { return t.placeholder("unknown", "", "", "Some.value") }

// out returns the path of a release file in the output directory.
func (t *translator) out(name string) string { return t.placeholder("out", "") + "/" + name }

// scratch returns the path of an intermediate file in the work directory.
func (t *translator) scratch(name string) string {
	return path.Join(t.placeholder("work", ""), path.Clean("/"+name))
}

// substitute replaces each placeholder in text with the result of replacement, which
// receives the variable and the text after the placeholder.
func (t *translator) substitute(text string, replacement func(v *variable, rest string) string) string {
	var b strings.Builder
	for i, r := range text {
		if at := int(r - firstPlaceholder); at >= 0 && at < len(t.variables) {
			b.WriteString(replacement(t.variables[at], text[i+len(string(r)):]))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

var (
	startsWithWordChar = regexp.MustCompile(`\A\w`)
	plainWord          = regexp.MustCompile(`\A[\w./=:,+@-]+\z`)
	assignment         = regexp.MustCompile(`\A[A-Za-z_]\w*=`)
	doubleQuoted       = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", `$`, `\$`)
)

// toShellVariables replaces the placeholders in text with references to shell variables,
// and marks those variables as used.
func (t *translator) toShellVariables(text string) string {
	return t.substitute(text, func(v *variable, rest string) string {
		v.used = true
		if startsWithWordChar.MatchString(rest) {
			return "${" + v.name + "}"
		}
		return "$" + v.name
	})
}

// quote returns text as a single shell word in which the shell expands only the
// placeholders. A leading NAME= stays outside the quotes.
func (t *translator) quote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	name := assignment.FindString(text)
	return name + `"` + t.toShellVariables(doubleQuoted.Replace(text[len(name):])) + `"`
}
