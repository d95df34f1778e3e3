package input_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/input"
)

// forms returns a text of ASCII lines as editors and shells save it.
func forms(text string) []string {
	windows := strings.ReplaceAll(text+"\n", "\n", "\r\n")
	wide := strings.Join(strings.Split(windows, ""), "\x00")
	return []string{
		text, text + "\n", text + "\n\n", "\n" + text + "\n \n",
		windows, "\ufeff" + windows, windows + "\x1a", "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide,
	}
}

func TestAKeyIsTheSameHoweverItIsSaved(t *testing.T) {
	const key = "-----BEGIN\n\nAAAA\n-----END"
	for _, saved := range append(forms(key), "  -----BEGIN \n  \n  AAAA\t\n  -----END\u00a0\n") {
		if got, err := input.CleanSecret([]byte(saved)); err != nil || string(got) != key {
			t.Errorf("%q: got %q, %v", saved, got, err)
		}
	}
	const binary = "\x94\x58\x04 \r\n"
	if got, err := input.CleanSecret([]byte(binary)); err != nil || string(got) != binary {
		t.Errorf("a binary key became %q, %v", got, err)
	}
}

func TestOneLineIsTheSameHoweverItIsSaved(t *testing.T) {
	const want = "two words"
	for _, saved := range forms(want) {
		pin, err := input.PIN([]byte(saved))
		if got := input.Passphrase([]byte(saved)); string(got) != want || string(pin) != want {
			t.Errorf("%q: passphrase %q, PIN %q, %v", saved, got, pin, err)
		}
	}
}

func TestAllPassphrasesThatAFileMayHaveSetAreTried(t *testing.T) {
	for saved, want := range map[string][]string{
		"":            {""},
		"a\n":         {"a"},
		"a\r\n":       {"a", "a\r"},
		"a\n\n":       {"a", "a\n"},
		"a \n":        {"a ", "a"},
		"\ufeffa\r\n": {"a", "\ufeffa\r", "\ufeffa"},
		"a\nnote\n":   {"a\nnote", "a"},
	} {
		if got := input.Passphrases([]byte(saved)); fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
			t.Errorf("%q: got %q, want %q", saved, got, want)
		}
	}
	if got := input.NetHSMPassphrase([]byte("long enough\n" + strings.Repeat("note ", 50))); !slices.Equal(got, []string{"long enough"}) {
		t.Errorf("a NetHSM would get %q", got)
	}
}

func TestAPINThatLooksMistakenIsRefused(t *testing.T) {
	for _, saved := range []string{"123456 \r\n", "123456 ", " pw123456\n", "123456\t\n", "123456\u200b", `"123456"`, "# card\n123456\n", "PIN:\n123456"} {
		if got, err := input.PIN([]byte(saved)); got != nil || err == nil || strings.Contains(err.Error(), "123") {
			t.Errorf("%q: got %q, %v", saved, got, err)
		}
	}
	for saved, want := range map[string]string{"word ": "word ", "#word\n": "#word", "123456\nserial: 7\n": "123456", " \n": ""} {
		if got, err := input.PIN([]byte(saved)); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v", saved, got, err)
		}
	}
}
