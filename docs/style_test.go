package docs_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Rendered Markdown does not show the label of a fence.
func TestABlockForAMachineBeginsWithAComment(t *testing.T) {
	block := regexp.MustCompile("```sh (\\w+)\n *(.*)")
	variants := []string{"all", "apt", "aptly", "pacman", "reprepro"} // labels that name no machine
	for name, text := range files(t, ".md") {
		for _, match := range block.FindAllStringSubmatch(text, -1) {
			if !slices.Contains(variants, match[1]) && !strings.HasPrefix(match[2], "# ") {
				t.Errorf("%s: the block for %s begins with %q", name, match[1], match[2])
			}
		}
	}
}

func TestAgentPinAndShareHaveOneMeaningEach(t *testing.T) {
	misuses := []struct {
		word    string
		pattern *regexp.Regexp
		better  string
	}{
		{"agent", regexp.MustCompile(`(^|[^\w-])agents?\b`), "rebuilder, ssh-agent or gpg-agent"},
		{"pin", regexp.MustCompile(`\bpin(s|ned)? (\S+ ){0,3}(tls|certificate|digest|sha-256|version|commit|toolchain)`), "TLS fingerprint, fixed or locked"},
		{"share", regexp.MustCompile(`\bshares? of (\S+ ){0,2}(suite|package|release)`), "reproducibility rate"},
	}
	// Names in code font, messages in italics and the targets of links are quotations.
	quotation := regexp.MustCompile("`[^`]*`" + `|\*\*|\*[^*]+\*|\]\([^)]*\)|<a id=[^>]*>`)
	texts := pages(t)
	help := regexp.MustCompile("(?:help|Short|Long): *(?:\"([^\"]*)|`([^`]*))")
	for _, match := range help.FindAllStringSubmatch(sourcesWith(t, `help:"`)+sourcesWith(t, "cobra.Command{"), -1) {
		texts["help"] += match[1] + match[2] + "\n"
	}
	for name, text := range texts {
		for line := range strings.Lines(strings.ToLower(text)) {
			for _, m := range misuses {
				if strings.Contains(line, m.word) && m.pattern.MatchString(quotation.ReplaceAllString(line, "")) {
					t.Errorf("%s: for %s, write %s: %s", name, m.word, m.better, strings.TrimSpace(line))
				}
			}
		}
	}
}
