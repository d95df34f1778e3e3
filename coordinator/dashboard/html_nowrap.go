package dashboard

import (
	"html/template"
	"regexp"
	"strings"
)

// wholeVersion escapes version and wraps it in a span that the style sheet keeps on one
// line, unless it is too wide for the page or its table cell.
func wholeVersion(version string) template.HTML {
	return template.HTML(`<span class="ver">` + template.HTMLEscapeString(version) + `</span>`) //nolint:gosec // it is escaped
}

// fileName returns name as HTML in which lines preferably break after underscores. That
// keeps the version in a name such as hello_1.0-1_amd64.deb on one line.
func fileName(name string) template.HTML {
	var marked template.HTML
	for part := range strings.SplitAfterSeq(name, "_") {
		marked += wholeVersion(part)
	}
	return marked
}

// Browsers break lines after hyphens. hyphenated matches a word with a digit before a hyphen, such as a
// version or a package's file name. date matches the dates among these words, which can stay as they are.
var (
	hyphenated = regexp.MustCompile(`\d\S*-\S`)
	date       = regexp.MustCompile(`^\d{4}-\d\d-\d\d\W?$`)
)

// prose returns text as HTML. It applies [fileName] to the words that match hyphenated and
// are not dates, so that a version such as 1.0-1 does not break at its hyphen.
func prose(text string) template.HTML {
	var marked template.HTML
	for word := range strings.SplitAfterSeq(text, " ") {
		bare := strings.TrimSuffix(word, " ")
		if hyphenated.MatchString(bare) && !date.MatchString(bare) {
			marked, word = marked+fileName(bare), word[len(bare):]
		}
		marked += template.HTML(template.HTMLEscapeString(word)) //nolint:gosec // it is escaped
	}
	return marked
}
