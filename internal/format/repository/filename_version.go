package repository

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

var (
	// versionForm has a group for the numbers of the release, and a group for what follows them.
	versionForm = regexp.MustCompile(`(?s)^(?:[0-9]+(?::|%3a))?v?([0-9.]*)(.*)$`)
	versionPart = regexp.MustCompile(`[0-9]+|[a-z]+`)

	preReleases = []string{"alpha", "beta", "dev", "pre", "rc", "snapshot"}
)

// maySpellVersion reports whether named, a part of a file name, could denote version. Both
// must be in lower case. named may omit the epoch, trailing zeros and the revision, and may
// add words such as a distribution's name.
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

// splitVersion returns the numbers of the release without trailing zeros, and the other parts of a version.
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

func preReleaseOf(rest []string) string {
	if len(rest) > 0 && slices.Contains(preReleases, rest[0]) {
		return rest[0]
	}
	return ""
}

func isNumber(part string) bool { return part[0] <= '9' }
