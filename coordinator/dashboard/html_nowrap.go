package dashboard

import (
	"html/template"
	"regexp"
	"strings"
)

// wholeVersion marks a version, so that no line ends within it unless it is wider than the page.
func wholeVersion(version string) template.HTML {
	return template.HTML(`<span class="ver">` + template.HTMLEscapeString(version) + `</span>`) //nolint:gosec // it is escaped
}

// fileName marks the name of a file, so that lines end only after its underscores. A package's
// version is between two of them.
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

// prose marks the versions and file names in a sentence, as [fileName] does.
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
