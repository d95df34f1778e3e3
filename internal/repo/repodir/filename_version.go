package repodir

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

var (
	// versionForm skips an epoch and a "v", and captures the dotted numbers and the rest:
	// "1.2" and "~rc1-3" for 1:1.2~rc1-3.
	versionForm = regexp.MustCompile(`(?s)^(?:[0-9]+(?::|%3a))?v?([0-9.]*)(.*)$`)
	versionPart = regexp.MustCompile(`[0-9]+|[a-z]+`)

	preReleases = []string{"alpha", "beta", "dev", "pre", "rc", "snapshot"}
)

// maySpellVersion reports whether named, a part of a file name, could denote version, the
// version in the package's metadata. Both must be in lower case. named may omit the epoch,
// trailing zeros and the revision, and may add words such as a distribution's name. For
// example, v1.2 may denote 1:1.2.0-3, but 1.2-rc1 may not.
func maySpellVersion(named, version string) bool {
	if slices.Equal(versionParts(named), versionParts(version)) {
		return true // Forges replace characters such as ~ and : in the names of files.
	}
	namedNumbers, namedRest := splitVersion(named)
	numbers, rest := splitVersion(version)
	if !slices.Equal(namedNumbers, numbers) || preReleaseOf(namedRest) != preReleaseOf(rest) {
		return false
	}
	for i := range min(len(namedRest), len(rest)) {
		if namedRest[i] != rest[i] {
			// A word in place of a number is an addition, as in 1.0_bookworm for 1.0-1.
			return isNumber(namedRest[i]) != isNumber(rest[i])
		}
	}
	return true
}

// splitVersion returns the leading dotted numbers of a version without trailing zeros, and
// its other parts: [1 2] and [rc 1] for 1.2.0~rc1.
func splitVersion(version string) (numbers, rest []string) {
	m := versionForm.FindStringSubmatch(version)
	numbers = versionParts(m[1])
	for len(numbers) > 0 && numbers[len(numbers)-1] == "0" {
		numbers = numbers[:len(numbers)-1]
	}
	return numbers, versionParts(m[2])
}

// versionParts returns the words of a version, and its numbers without leading zeros.
func versionParts(version string) []string {
	parts := versionPart.FindAllString(version, -1)
	for i, part := range parts {
		parts[i] = cmp.Or(strings.TrimLeft(part, "0"), "0")
	}
	return parts
}

// preReleaseOf returns the first part of rest if it marks a pre-release, and otherwise "".
func preReleaseOf(rest []string) string {
	if len(rest) > 0 && slices.Contains(preReleases, rest[0]) {
		return rest[0]
	}
	return ""
}

// isNumber reports whether a part from versionParts is a number. Digits sort before
// letters.
func isNumber(part string) bool { return part[0] <= '9' }
