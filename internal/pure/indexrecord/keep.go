package indexrecord

import "strconv"

// KeepField says how many versions of each package an index lists. It is a field of the Release file, so
// that the setting survives wherever the index does: in an object store, and on the server. apt ignores it.
const KeepField = "X-Reprosign-Keep"

// VersionsKept returns the number that a value of [KeepField] stands for. The value is empty if the
// index has no such field.
func VersionsKept(value string) int {
	if value == "" {
		return 1
	}
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 { // With "all", or a value that this program does not know, no version is lost.
		return KeepAll
	}
	return min(n, KeepAll)
}
