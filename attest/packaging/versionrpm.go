package packaging

import (
	"cmp"
	"strings"
)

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
