package savedtext_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/pure/savedtext"
	"github.com/reprosign/reprosign/internal/pure/savedtext/savedtexttest"
)

func TestEveryFormOfATextGivesTheSameLines(t *testing.T) {
	t.Parallel()
	const text = "# Zoë, 東京 🎨\n  name = 'a b' \n\nlast\n"
	for form, saved := range savedtexttest.Forms(text) {
		got := string(savedtext.Normalize(saved))
		if strings.Trim(got, "\n") != strings.Trim(text, "\n") {
			t.Errorf("%s: got %q", form, got)
		}
	}
}

func TestLinesKeepTheirNumbers(t *testing.T) {
	t.Parallel()
	for saved, want := range map[string]string{
		"\n```toml\na\n```\n":        "\n\na\n",
		"a\r\n\r\nb\r\rc":            "a\n\nb\n\nc",
		"\ufeffa\r\n\ufeffb\r\n":     "a\nb\n",
		"# Zo\xeb in Latin-1\r\na\r": "# Zo\xeb in Latin-1\na\n",
	} {
		if got := string(savedtext.Normalize([]byte(saved))); got != want {
			t.Errorf("%q: got %q, want %q", saved, got, want)
		}
	}
}

func TestOtherFilesStayAsTheyAre(t *testing.T) {
	t.Parallel()
	for name, saved := range map[string]string{
		"empty":                     "",
		"OpenPGP packet":            "\x98\x33\x04\r\n\r",
		"packet that begins as 16":  "\x9a\x00\x00\x00\x33\x04\r\n",
		"DER":                       "\x30\x82\x03\r\n",
		"UTF-16 that is cut short":  "\xff\xfea\x00\r\x00\n",
		"fence that is not closed":  "```\na\n",
		"fence inside of a command": "command: |\n  ```\n  a\n  ```\n",
	} {
		if got := string(savedtext.Normalize([]byte(saved))); got != saved {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
