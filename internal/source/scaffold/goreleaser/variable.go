package goreleaser

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// variable is one of the script. In a text, a character of Unicode's private use stands for it.
type variable struct {
	name       string
	definition string // shell code, or "" if it is set elsewhere
	// samples are values that it may have; see [scope.evaluate].
	samples []string
	used    bool
}

const firstPlaceholder = '\U000F0000'

func isPlaceholder(r rune) bool { return r >= firstPlaceholder }

// placeholder returns the text that stands for a variable, which it adds if it is new.
func (t *translator) placeholder(name, definition string, samples ...string) string {
	at := slices.IndexFunc(t.variables, func(v *variable) bool { return v.name == name })
	if at < 0 {
		at = len(t.variables)
		t.variables = append(t.variables, &variable{name: name, definition: definition, samples: samples})
	}
	return string(firstPlaceholder + rune(at))
}

// unknown stands for a value that only the project's own release job has.
func (t *translator) unknown() string { return t.placeholder("unknown", "", "", "Some.value") }

// out returns the path of a file of the release. scratch returns the path of any other file.
func (t *translator) out(name string) string { return t.placeholder("out", "") + "/" + name }

func (t *translator) scratch(name string) string {
	return path.Join(t.placeholder("work", ""), path.Clean("/"+name))
}

// substitute replaces each placeholder. with also gets the text behind it.
func (t *translator) substitute(text string, with func(v *variable, rest string) string) string {
	var b strings.Builder
	for i, r := range text {
		if at := int(r - firstPlaceholder); at >= 0 && at < len(t.variables) {
			b.WriteString(with(t.variables[at], text[i+len(string(r)):]))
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

// toShellVariables writes placeholders as variables of the shell.
func (t *translator) toShellVariables(text string) string {
	return t.substitute(text, func(v *variable, rest string) string {
		v.used = true
		if startsWithWordChar.MatchString(rest) {
			return "${" + v.name + "}"
		}
		return "$" + v.name
	})
}

// quote returns text as one word of the shell, in which only placeholders are expanded.
func (t *translator) quote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	name := assignment.FindString(text)
	return name + `"` + t.toShellVariables(doubleQuoted.Replace(text[len(name):])) + `"`
}
