//go:build long

package guides_test

import (
	"html"
	"regexp"
	"strings"
	"testing"
)

// installationPage is the HTML of an exported installation page.
type installationPage string

// headings has the beginning of the heading under which the page addresses each program's users.
var headings = map[string]string{"apt": "Debian", "dnf": "Fedora", "zypper": "openSUSE"}

var commandOnPage = regexp.MustCompile(`(?s)<pre><code>(.*?)</code></pre>`)

// commands returns the commands in the first match of section, each with a final newline.
// If there are none, it marks the test as failed. Any goroutine may call it.
func (p installationPage) commands(t *testing.T, section string) string {
	t.Helper()
	text := regexp.MustCompile("(?s)" + section).FindString(string(p))
	var lines strings.Builder
	for _, match := range commandOnPage.FindAllStringSubmatch(text, -1) {
		lines.WriteString(html.UnescapeString(match[1]) + "\n")
	}
	if lines.Len() == 0 {
		t.Errorf("the page has no commands in %s:\n%s", section, p)
	}
	return lines.String()
}

// usualLines returns the commands that the page shows to the users of program without unfolding anything.
func (p installationPage) usualLines(t *testing.T, program string) string {
	t.Helper()
	return p.commands(t, "<h2>"+headings[program]+".*?<(h2|details)")
}

// folded returns the commands in the folded section with the given id.
func (p installationPage) folded(t *testing.T, id string) string {
	t.Helper()
	return p.commands(t, `<details id="`+id+`">.*?</details>`)
}

// installLines returns the commands that add the repository and install the product.
func (p installationPage) installLines(t *testing.T, m packageManager) string {
	t.Helper()
	if m == oldApt {
		return p.folded(t, "old-apt")
	}
	return p.usualLines(t, m.program)
}
