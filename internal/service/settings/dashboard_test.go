package settings_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/service/settings"
)

func TestAnOwnerLinksOnlyToAWebOrMailAddress(t *testing.T) {
	t.Parallel()
	for link, valid := range map[string]bool{
		"": true, "https://example.org/keys?a=b#c": true, "http://example.org": true, "mailto:packages@example.org": true,
		"example.org": false, "/keys": false, "https://": false, "mailto:": false, "javascript:alert(1)": false,
		"https://alice:secret@example.org": false, "https://example.org/>; rel=next": false, "https://example.org/\n": false,
		"https://example.org/#\n": false, "https://example.org/" + strings.Repeat("a", 1000): false,
	} {
		if err := (settings.Owner{Name: "Example", URL: link}).Check(); (err == nil) != valid {
			t.Errorf("%q: got %v, want valid: %v", link, err, valid)
		}
	}
}

func TestAnOwnerWithALinkNeedsAShortNameOfOneLine(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"", " ", "two\nlines", "\xff", strings.Repeat("a", 201)} {
		if (settings.Owner{Name: name, URL: "https://example.org"}).Check() == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}
