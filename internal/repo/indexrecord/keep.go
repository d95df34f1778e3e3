package indexrecord

import "strconv"

// KeepField is the field of an apt Release file that stores how many versions of each
// package the index lists. Because the setting is part of the index, every copy of the
// repository has it, whether in an object store or on a server. apt ignores the field.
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
