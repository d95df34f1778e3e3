package goreleaser

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// key is the name of a shell variable that distinguishes target platforms.
//
// The generated script has one loop over all targets, so the targets' own commands (their
// plans) must be merged. Where a word differs between plans, the merged command uses a key,
// or a [choice] that a case statement sets from a key.
type key string

const (
	byOS     key = "os"
	byArch   key = "arch"
	byTarget key = "target"
)

// of returns the value of the variable k for the target of p.
func (k key) of(p *plan) string {
	switch k {
	case byOS:
		return p.os
	case byArch:
		return p.fullArch()
	default:
		return p.os + "/" + p.fullArch()
	}
}

// keyFor returns the first of byOS, byArch and byTarget that determines the values in
// valueOf: plans for which the key is equal have equal values. cases maps each value of the
// key to the value of its plans. For example, if the Windows plans have "zip" and the Linux
// plans have "tgz", the result is byOS and {"windows": "zip", "linux": "tgz"}.
func keyFor[V comparable](valueOf map[*plan]V) (k key, cases map[string]V) {
	for _, k = range []key{byOS, byArch, byTarget} {
		cases = map[string]V{}
		determines := true
		for p, value := range valueOf {
			other, seen := cases[k.of(p)]
			determines = determines && (!seen || other == value)
			cases[k.of(p)] = value
		}
		if determines {
			break
		}
	}
	return k, cases
}

// values holds the text of one word of a command, for each target that has the command.
type values map[*plan]string

// cut splits each text before the first match of at. Without a match, the tail is empty.
func (v values) cut(at *regexp.Regexp) (heads, tails values) {
	heads = values{}
	tails = values{}
	for p, text := range v {
		// i is the start of the match, or len(text) if there is none.
		i := append(at.FindStringIndex(text), len(text))[0]
		heads[p] = text[:i]
		tails[p] = text[i:]
	}
	return heads, tails
}

var (
	token      = regexp.MustCompile(`(?s)[A-Za-z0-9]+|.`)
	separator  = regexp.MustCompile(`[-_./]`)
	exeEnding  = regexp.MustCompile(`\.exe\z`)
	packEnding = regexp.MustCompile(`\.(zip|tar\.\w+|tgz)\z`)
	goVariable = regexp.MustCompile(`\AGO[A-Z0-9]+=\z`)
)

// generalize returns one text that expands to each target's value in v. The text contains
// placeholders, characters that later become references to shell variables. For example,
// app_linux and app_darwin become app_ followed by the placeholder for $os.
func (l *loop) generalize(v values) string {
	v, exe := v.cut(exeEnding)
	v, format := v.cut(packEnding)
	return l.factor(v, "") + l.factor(format, "format") + l.factor(exe, "exe")
}

// factor returns the common prefix and suffix of the texts in v, with placeholders for the
// differing part between them. name is the suggested name for a new variable, and may be
// empty. It modifies v.
func (l *loop) factor(v values, name string) string {
	distinct := slices.Compact(slices.Sorted(maps.Values(v)))
	if len(distinct) == 1 || !l.t.spend(len(l.choices)*len(l.plans)) {
		return distinct[0]
	}
	prefix, suffix := commonEnds(distinct)
	for p, text := range v {
		v[p] = text[len(prefix) : len(text)-len(suffix)]
	}
	if goVariable.MatchString(prefix) {
		name = strings.ToLower(strings.TrimSuffix(prefix, "="))
	}
	// Most names have a word for the system and one for the architecture. If each part
	// depends on only one of these, two variables avoid a case for each target.
	heads, tails := v.cut(separator)
	headKey, _ := keyFor(heads)
	tailKey, _ := keyFor(tails)
	if wholeKey, _ := keyFor(v); wholeKey == byTarget && headKey != byTarget && tailKey != byTarget {
		return prefix + l.factor(heads, name) + l.factor(tails, name) + suffix
	}
	return prefix + l.variableFor(v, name) + suffix
}

// commonEnds returns the longest common prefix and suffix of texts. They do not split a
// word, and do not overlap.
func commonEnds(texts []string) (prefix, suffix string) {
	first := token.FindAllString(texts[0], -1)
	head := len(first)
	tail := len(first)
	shortest := len(first)
	for _, text := range texts[1:] {
		other := token.FindAllString(text, -1)
		shortest = min(shortest, len(other))
		head = countWhile(min(head, shortest), func(i int) bool { return first[i] == other[i] })
		tail = countWhile(min(tail, shortest), func(i int) bool { return first[len(first)-1-i] == other[len(other)-1-i] })
	}
	return strings.Join(first[:head], ""), strings.Join(first[len(first)-min(tail, shortest-head):], "")
}

func countWhile(limit int, holds func(int) bool) int {
	n := 0
	for n < limit && holds(n) {
		n++
	}
	return n
}

// choice is a shell variable that is set at the start of each iteration. Its value is the
// entry in cases for the current value of key, or fallback if there is none.
type choice struct {
	name, fallback string
	key            key
	cases          map[string]string
}

// variableFor returns a text that expands to each target's value in v. It uses a key's own
// variable or an equal existing choice if it can, and otherwise adds a choice. name is as
// in [loop.factor].
//
// For example, if v has the system's name, except for "macOS" in place of "darwin", the
// choice has the fallback $os and the single case "darwin": "macOS".
func (l *loop) variableFor(v values, name string) string {
	k, cases := keyFor(v)
	// The fallback starts as the key's own variable, such as $os. c shares the map cases, so
	// the changes below apply to it.
	c := choice{key: k, cases: cases, fallback: l.t.placeholder(string(k), "")}
	count := map[string]int{}
	for keyValue, text := range cases {
		// Where the value equals the key's, use the key's own variable.
		if text == keyValue {
			cases[keyValue] = c.fallback
		}
		count[cases[keyValue]]++
	}
	if name == "" {
		count[c.fallback]++ // prefer the key's own variable as the fallback, so that renamed systems and architectures become the cases
	}
	// The most frequent value becomes the fallback.
	for _, text := range slices.Sorted(maps.Keys(count)) {
		if count[text] > count[c.fallback] {
			c.fallback = text
		}
	}
	maps.DeleteFunc(cases, func(_, text string) bool { return text == c.fallback })
	if len(cases) == 0 {
		return c.fallback
	}
	for _, other := range l.choices {
		if other.key == k && other.fallback == c.fallback && maps.Equal(other.cases, cases) {
			return l.t.placeholder(other.name, "")
		}
	}
	c.name = l.t.freeName(cmp.Or(name, string(k)+"_name"))
	l.choices = append(l.choices, c)
	return l.t.placeholder(c.name, "")
}

// assignments returns the lines that set the choices. They first assign each fallback, and
// then override it in one case statement for each key.
func (l *loop) assignments() []string {
	var fallbacks []string
	special := map[key]map[string][]string{byOS: {}, byArch: {}, byTarget: {}}
	for _, c := range l.choices {
		fallbacks = append(fallbacks, l.t.quote(c.name+"="+c.fallback))
		for keyValue, text := range c.cases {
			special[c.key][keyValue] = append(special[c.key][keyValue], l.t.quote(c.name+"="+text))
		}
	}
	lines := wrapLines("  ", fallbacks)
	for _, k := range []key{byOS, byArch, byTarget} {
		parts := []string{"case $" + string(k) + " in"}
		for _, keyValue := range slices.Sorted(maps.Keys(special[k])) {
			parts = append(parts, keyValue+") "+strings.Join(special[k][keyValue], " ")+" ;;")
		}
		if len(parts) > 1 {
			lines = append(lines, wrapLines("  ", append(parts, "esac"))...)
		}
	}
	return lines
}
