package evidencedir

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
)

// sortedSet is a set of SHA-256 digests, stored as a sorted slice. For all packages of an
// index it is much faster to load, compare and store than a map. In JSON it is one base64
// string of the concatenated digests.
type sortedSet []attest.Digest

func compare(a, b attest.Digest) int { return bytes.Compare(a[:], b[:]) }

// newSortedSet sorts and deduplicates files in place, and returns the result.
func newSortedSet(files []attest.Digest) sortedSet {
	attest.SortDigests(files)
	return slices.Compact(files)
}

func (o sortedSet) has(file attest.Digest) bool {
	_, found := slices.BinarySearchFunc(o, file, compare)
	return found
}

// skipTo removes the elements that sort before file from the front of o, and reports
// whether o contains file.
func (o *sortedSet) skipTo(file attest.Digest) bool {
	for len(*o) > 0 && compare((*o)[0], file) < 0 {
		*o = (*o)[1:]
	}
	return len(*o) > 0 && (*o)[0] == file
}

// union returns a new set with the elements of o and other.
func (o sortedSet) union(other sortedSet) sortedSet {
	all := make(sortedSet, 0, len(o)+len(other))
	for _, file := range other {
		if at, found := slices.BinarySearchFunc(o, file, compare); !found {
			all = append(append(all, o[:at]...), file)
			o = o[at:]
		}
	}
	return append(all, o...)
}

// without returns the elements of o that are not in other.
func (o sortedSet) without(other sortedSet) (rest sortedSet) {
	for _, file := range o {
		if !other.skipTo(file) {
			rest = append(rest, file)
		}
	}
	return rest
}

// MarshalJSON implements [json.Marshaler].
func (o sortedSet) MarshalJSON() ([]byte, error) {
	packed := make([]byte, 0, len(o)*sha256.Size)
	for _, file := range o {
		packed = append(packed, file[:]...)
	}
	return json.Marshal(packed)
}

// UnmarshalJSON implements [json.Unmarshaler].
func (o *sortedSet) UnmarshalJSON(data []byte) error {
	var packed []byte
	if err := json.Unmarshal(data, &packed); err != nil {
		return err
	}
	if len(packed)%sha256.Size != 0 {
		return fmt.Errorf("%d bytes are not a list of digests", len(packed))
	}
	files := make([]attest.Digest, 0, len(packed)/sha256.Size)
	for file := range slices.Chunk(packed, sha256.Size) {
		files = append(files, attest.Digest(file))
	}
	*o = newSortedSet(files)
	return nil
}

// set is a set of SHA-256 digests that supports fast insertion. Its JSON encoding is that
// of [sortedSet].
type set map[attest.Digest]bool

func (s set) sorted() []attest.Digest { return slices.SortedFunc(maps.Keys(s), compare) }

// MarshalJSON implements [json.Marshaler].
func (s set) MarshalJSON() ([]byte, error) { return sortedSet(s.sorted()).MarshalJSON() }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *set) UnmarshalJSON(data []byte) error {
	var files sortedSet
	err := files.UnmarshalJSON(data)
	*s = setOf(files)
	return err
}

func setOf(files []attest.Digest) set {
	s := make(set, len(files))
	for _, file := range files {
		s[file] = true
	}
	return s
}
