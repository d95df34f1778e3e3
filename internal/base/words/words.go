// Package words prepares text, and the commands that it suggests, for messages to people.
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
	if strings.HasSuffix(noun, "ss") {
		return Plural(n, noun, noun+"es")
	}
	return Plural(n, noun, noun+"s")
}

// Plural is like [Count], but takes both forms: "1 file is", "2 files are".
func Plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// Size formats n bytes with a binary unit: "2 bytes", "1.5 MiB".
func Size(n int64) string {
	const step = 1024
	if n < step {
		return Count(int(n), "byte")
	}
	value, unit := float64(n), ""
	for _, unit = range []string{"KiB", "MiB", "GiB", "TiB"} {
		value /= step
		if value < step {
			break
		}
	}
	return fmt.Sprintf("%.1f %s", value, unit)
}

// Fill joins parts with spaces into lines of at most width columns, but never splits a part.
// The first line begins with lead, and the others with hang. All lines but the last end with
// tail. Without parts, there are no lines.
func Fill(lead, hang string, parts []string, tail string, width int) (lines []string) {
	for _, part := range parts {
		last := len(lines) - 1
		switch {
		case last < 0:
			lines = append(lines, lead+part)
		case utf8.RuneCountInString(lines[last]+" "+part+tail) <= width:
			lines[last] += " " + part
		default:
			lines[last] += tail
			lines = append(lines, hang+part)
		}
	}
	return lines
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
