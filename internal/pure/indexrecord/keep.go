package indexrecord

import "strconv"

// KeepField is the field of the Release file that stores how many versions of each package
// the index keeps. As part of the index, the setting survives wherever the index does: in
// an object store, and on the server. apt ignores the field.
const KeepField = "X-Reprosign-Keep"

// VersionsKept parses a value of [KeepField]. It returns 1 for the empty value, which means
// that the index has no such field, and [KeepAll] for "all" and for invalid values.
func VersionsKept(value string) int {
	if value == "" {
		return 1
	}
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 { // keeping everything loses no version
		return KeepAll
	}
	return min(n, KeepAll)
}
