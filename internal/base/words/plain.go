package words

import (
	"strings"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
)

// Plain removes what could rewrite the terminal that a text is shown on: control characters, and
// marks that change the direction of writing.
func Plain(s string) string {
	var out strings.Builder
	for len(s) > 0 {
		n := min(len(s), attest.MaxReason)
		for n < len(s) && n > 0 && !utf8.RuneStart(s[n]) {
			n--
		}
		if n == 0 {
			n = min(len(s), attest.MaxReason)
		}
		out.WriteString(attest.CleanReason(s[:n]))
		s = s[n:]
	}
	return out.String()
}
