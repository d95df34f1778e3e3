package packaging

import (
	"cmp"
	"strings"
)

// CompareVersions returns -1, 0 or +1 if the Debian package version a is lower than, equal
// to or higher than b, in the order of dpkg --compare-versions. For pacman use
// [ComparePacmanVersions].
func CompareVersions(a, b string) int {
	epochA, upstreamA, revisionA := SplitVersion(a)
	epochB, upstreamB, revisionB := SplitVersion(b)
	return cmp.Or(compareParts(epochA, epochB), compareParts(upstreamA, upstreamB), compareParts(revisionA, revisionB))
}

// SplitVersion returns the parts of [epoch:]upstream[-revision].
func SplitVersion(v string) (epoch, upstream, revision string) {
	if before, after, ok := strings.Cut(v, ":"); ok {
		epoch, v = before, after
	}
	if at := strings.LastIndexByte(v, '-'); at >= 0 {
		return epoch, v[:at], v[at+1:]
	}
	return epoch, v, ""
}

// compareParts compares an epoch, upstream version or revision by its alternating runs of
// non-digits and digits. A missing number counts as 0.
func compareParts(a, b string) int {
	for a != "" || b != "" {
		var textA, textB, numberA, numberB string
		textA, a = cutAt(a, isDigit)
		textB, b = cutAt(b, isDigit)
		numberA, a = cutAt(a, isNoDigit)
		numberB, b = cutAt(b, isNoDigit)
		if c := compareText(textA, textB); c != 0 {
			return c
		}
		if c := compareNumbers(numberA, numberB); c != 0 {
			return c
		}
	}
	return 0
}

// compareNumbers compares decimal numbers of any length.
func compareNumbers(a, b string) int {
	a, b = strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0")
	return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

func isDigit(r rune) bool   { return r >= '0' && r <= '9' }
func isNoDigit(r rune) bool { return !isDigit(r) }

// cutAt cuts s before the first character for which isEnd returns true.
func cutAt(s string, isEnd func(rune) bool) (part, rest string) {
	if at := strings.IndexFunc(s, isEnd); at >= 0 {
		return s[:at], s[at:]
	}
	return s, ""
}

// compareText compares two texts without digits, character by character.
func compareText(a, b string) int {
	for i := range max(len(a), len(b)) {
		if c := cmp.Compare(sortWeight(a, i), sortWeight(b, i)); c != 0 {
			return c
		}
	}
	return 0
}

// sortWeight returns where dpkg sorts the character at s[i]. A tilde comes first, then the end of the
// text, then letters, and then all other characters.
func sortWeight(s string, i int) int {
	switch {
	case i >= len(s):
		return 0
	case s[i] == '~':
		return -1
	case s[i] >= 'a' && s[i] <= 'z' || s[i] >= 'A' && s[i] <= 'Z':
		return int(s[i])
	default:
		return int(s[i]) + 256
	}
}
