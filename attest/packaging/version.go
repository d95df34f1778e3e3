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

// ComparePacmanVersions returns -1, 0 or +1 if the pacman package version a is lower than,
// equal to or higher than b, in the order of vercmp. Unlike in [CompareVersions], 1.0rc1 is
// lower than 1.0, and a tilde is an ordinary separator. Releases are compared only if both
// versions have one, so 1.0 equals 1.0-2.
func ComparePacmanVersions(a, b string) int {
	epochA, versionA, releaseA := splitPacmanVersion(a)
	epochB, versionB, releaseB := splitPacmanVersion(b)
	c := cmp.Or(compareNumbers(epochA, epochB), compareSegments(versionA, versionB))
	if c != 0 || releaseA == "" || releaseB == "" {
		return c
	}
	return compareSegments(releaseA[1:], releaseB[1:])
}

// splitPacmanVersion returns the parts of [epoch:]version[-release]. The release keeps its hyphen,
// because pacman treats an empty release differently from a missing release.
func splitPacmanVersion(v string) (epoch, version, release string) {
	digits, rest := cutAt(v, isNoDigit)
	if strings.HasPrefix(rest, ":") {
		epoch, v = digits, rest[1:]
	}
	if at := strings.LastIndexByte(v, '-'); at >= 0 {
		return epoch, v[:at], v[at:]
	}
	return epoch, v, ""
}

// compareSegments compares runs of digits and runs of letters. For the separators between these runs,
// pacman compares only the length.
func compareSegments(a, b string) int {
	for a != "" && b != "" {
		var beforeA, beforeB string
		beforeA, a = cutAt(a, isAlphanumeric)
		beforeB, b = cutAt(b, isAlphanumeric)
		if a == "" || b == "" {
			break
		}
		isEnd, compare := isNoLetter, strings.Compare
		if isDigit(rune(a[0])) {
			isEnd, compare = isNoDigit, compareNumbers
		}
		if c := cmp.Compare(len(beforeA), len(beforeB)); c != 0 {
			return c
		}
		// A number is higher than letters.
		if c := cmp.Compare(rankOfRest(a), rankOfRest(b)); c != 0 {
			return c
		}
		var segmentA, segmentB string
		segmentA, a = cutAt(a, isEnd)
		segmentB, b = cutAt(b, isEnd)
		if c := compare(segmentA, segmentB); c != 0 {
			return c
		}
	}
	return cmp.Compare(rankOfRest(a), rankOfRest(b))
}

// rankOfRest orders the rest of a version by how it begins. Letters are lowest (1.0rc1), then comes
// an empty rest (1.0), and then anything else (1.0.1).
func rankOfRest(rest string) int {
	switch {
	case rest == "":
		return 0
	case isNoLetter(rune(rest[0])):
		return 1
	default:
		return -1
	}
}

func isNoLetter(r rune) bool     { return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') }
func isAlphanumeric(r rune) bool { return isDigit(r) || !isNoLetter(r) }

// CompareRPMVersions returns -1, 0 or +1 if a is lower than, equal to or higher than b in
// rpm's order. Versions have the form [epoch:]version[-release], and a missing epoch is 0.
// A tilde sorts before the end of a version and a caret after it, so 1.0~rc1 < 1.0 <
// 1.0^git1 < 1.0.1. Other punctuation only separates segments, so 1.0 equals 1_0.
func CompareRPMVersions(a, b string) int {
	epochA, versionA, releaseA := SplitVersion(a)
	epochB, versionB, releaseB := SplitVersion(b)
	return cmp.Or(compareNumbers(epochA, epochB), compareRPMParts(versionA, versionB), compareRPMParts(releaseA, releaseB))
}

// The kinds of segments of a version, in the order in which rpm sorts them.
const (
	rpmTilde = iota
	rpmEnd
	rpmCaret
	rpmLetters
	rpmDigits
)

// compareRPMParts compares two versions, or two releases, segment by segment.
func compareRPMParts(a, b string) int {
	for {
		kindA, segmentA, restA := cutRPMSegment(a)
		kindB, segmentB, restB := cutRPMSegment(b)
		if kindA != kindB || kindA == rpmEnd {
			return cmp.Compare(kindA, kindB)
		}
		order := cmp.Compare(segmentA, segmentB)
		if kindA == rpmDigits {
			order = compareNumbers(segmentA, segmentB)
		}
		if order != 0 {
			return order
		}
		a = restA
		b = restB
	}
}

// cutRPMSegment skips separators, and returns the segment that follows them.
func cutRPMSegment(s string) (kind int, segment, rest string) {
	_, s = cutAt(s, func(r rune) bool { return isAlphanumeric(r) || strings.ContainsRune("~^", r) })
	switch {
	case s == "":
		return rpmEnd, "", ""
	case s[0] == '~':
		return rpmTilde, "", s[1:]
	case s[0] == '^':
		return rpmCaret, "", s[1:]
	case isDigit(rune(s[0])):
		segment, rest = cutAt(s, isNoDigit)
		return rpmDigits, segment, rest
	}
	segment, rest = cutAt(s, func(r rune) bool { return isDigit(r) || !isAlphanumeric(r) })
	return rpmLetters, segment, rest
}
