package packaging

import (
	"cmp"
	"strings"
)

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
