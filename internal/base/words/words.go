// Package words prepares text for messages to people.
package words

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
)

// Count returns a number with its noun in the singular or plural: "1 file", "2 witnesses".
// It forms the plural by adding "es" after "ss", and "s" otherwise.
func Count(n int, noun string) string {
	switch {
	case n == 1:
		return "1 " + noun
	case strings.HasSuffix(noun, "ss"):
		return fmt.Sprintf("%d %ses", n, noun)
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Or lists alternatives: "text, json or github".
func Or(choices []string) string { return list(choices, " or ") }

// And lists items: "a, b and c".
func And(items []string) string { return list(items, " and ") }

func list(items []string, conjunction string) string {
	last := len(items) - 1
	if last < 1 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:last], ", ") + conjunction + items[last]
}

// Names lists the names of keys: "admin-1, admin-2".
func Names(keys []attest.VerifierKey) string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.Name()
	}
	return strings.Join(names, ", ")
}

// Plain makes s safe to print on a terminal. It replaces control characters, and marks that
// change the direction of writing, with spaces.
func Plain(s string) string {
	var out strings.Builder
	// attest.CleanReason truncates at attest.MaxReason bytes, so clean s in chunks of at
	// most that size, cut between characters.
	for len(s) > 0 {
		n := min(len(s), attest.MaxReason)
		for n < len(s) && n > 0 && !utf8.RuneStart(s[n]) {
			n--
		}
		// Invalid UTF-8 may have no character boundary to cut at.
		if n == 0 {
			n = min(len(s), attest.MaxReason)
		}
		out.WriteString(attest.CleanReason(s[:n]))
		s = s[n:]
	}
	return out.String()
}
