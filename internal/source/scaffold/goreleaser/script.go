package goreleaser

import (
	"fmt"
	"slices"
	"strings"
)

// block is some lines of shell code, with %s for each of its words. These are text, and get quoted.
type block struct {
	lines []string
	words []string
}

func literal(code string) string { return strings.ReplaceAll(code, "%", "%%") }

func (b *block) addCode(format string, words ...string) {
	b.lines = append(b.lines, format)
	b.words = append(b.words, words...)
}

// add adds a line of code that goes on with words.
func (b *block) add(code string, words ...string) {
	b.addCode(strings.TrimSpace(literal(code)+strings.Repeat(" %s", len(words))), words...)
}

// render indents the code, but not the lines within a word.
func (t *translator) render(b block, indent string) string {
	args := make([]any, len(b.words))
	for i, word := range b.words {
		args[i] = t.quote(word)
	}
	return fmt.Sprintf(indent+strings.ReplaceAll(strings.Join(b.lines, "\n"), "\n", "\n"+indent), args...)
}

// script returns the whole command. start runs once, before the targets.
func (t *translator) script(start block, plans []*plan) []string {
	calls := newTable(t, plans)
	body := calls.body()
	main := slices.Concat(
		[]string{t.render(start, "")},
		t.helpers,
		[]string{"release() {", "  " + calls.parameters(), "  " + platformOf(plans), "  exe=$(env $platform go env GOEXE)"},
		body,
		[]string{`  rm -r "$work"`, "  go clean -cache # the next target can use none of it", "}"},
		calls.rows(),
	)
	lines := []string{
		"out=$PWD/" + Out + " work=$PWD/" + Out + "/.work",
		`mkdir "$out"`,
		`echo '*' >"$out/.gitignore" # or go marks the programs as modified`,
	}
	for _, v := range t.variables {
		if v.used && v.definition != "" {
			lines = append(lines, v.name+"="+v.definition)
		}
	}
	return append(lines, main...)
}

// platformOf returns the line that collects go's variables for a target.
func platformOf(plans []*plan) string {
	var cases []string
	for _, p := range plans {
		if name := variants[p.arch].variable; name != "" && p.explicitVariant() != "" {
			appendNew(&cases, fmt.Sprintf(`%s) platform="$platform %s=$variant" ;;`, p.arch, name))
		}
	}
	const line = `platform="GOOS=$os GOARCH=$arch"`
	if cases == nil {
		return line
	}
	return line + "\n  case $arch in " + strings.Join(cases, " ") + " esac"
}
