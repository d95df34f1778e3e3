package savedtext_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/format/savedtext/savedtexttest"
)

func TestEveryFormOfATextGivesTheSameLines(t *testing.T) {
	t.Parallel()
	const text = "# Zoë, 東京 🎨\n  name = 'a b' \n\nlast\n"
	for form, saved := range savedtexttest.Forms(text) {
		got, err := savedtext.Normalize(saved)
		if err != nil || strings.Trim(string(got), "\n") != strings.Trim(text, "\n") {
			t.Errorf("%s: got %q, %v", form, got, err)
		}
	}
}

func TestAmbiguousTextIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	for _, c := range savedtexttest.Refused("secret\n") {
		got, err := savedtext.Normalize([]byte(c.Saved))
		if got != nil || !strings.Contains(fmt.Sprint(err), c.Cause) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %q, %v; want %q", c.Saved, got, err, c.Cause)
		}
	}
}

func TestOnlyLineEndsChange(t *testing.T) {
	t.Parallel()
	for saved, want := range map[string]string{
		"":                         "",
		"a\r\n\r\nb":               "a\n\nb",
		"# Zo\xeb in Latin-1\r\na": "# Zo\xeb in Latin-1\na",
		"command: |\n  ```\n  a\n": "command: |\n  ```\n  a\n",
	} {
		if got, err := savedtext.Normalize([]byte(saved)); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v; want %q", saved, got, err, want)
		}
	}
}

func TestDecodeKeepsBinaryFiles(t *testing.T) {
	t.Parallel()
	for name, saved := range map[string]string{
		"OpenPGP packet":                "\x98\x33\x04\r\n\r",
		"packet that looks like UTF-16": "\x9a\x00\x00\x00\x33\x04\r\n",
		"DER":                           "\x30\x82\x03\r\n",
	} {
		if got := string(savedtext.Decode([]byte(saved))); got != saved {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestExplainNamesASlipOutsideOfComments(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"# Ann’s\na = “b”\n": "refused; line 2 has curly quotes",
		"a = ‘b’\n":          "refused; line 1 has curly quotes",
		"a =\u00a0b\n":       "refused; line 1 has a no-break space",
		"\n```toml\n":        "refused; line 2 has a Markdown code fence",
		"a = b # Ann’s\n":    "refused.",
	} {
		if got := savedtext.Explain(errors.New("refused"), []byte(text)).Error() + "."; !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
