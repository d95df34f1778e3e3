package words_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/words"
)

func TestTextFromOthersCannotMoveTheCursor(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"plain":                   "plain",
		"a\x1b[2Jb":               "a [2Jb",
		"a\nb\r\u202ec":           "a b  c",
		"\xff":                    " ",
		strings.Repeat("ä", 1000): strings.Repeat("ä", 1000),
	} {
		if got := words.Plain(in); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}
