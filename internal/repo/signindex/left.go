package signindex

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Listed is the set of files that an index lists. It maps the key by which decisions
// identify a file to the file's path in the repository.
type Listed map[attest.Key]string

// ReadListed returns the files that the index at path lists. The result is only used for
// messages, so a missing or damaged index is not an error.
func ReadListed(path string) Listed {
	x, err := Read(path)
	if err != nil {
		return nil
	}
	files := Listed{}
	_ = x.Packages(func(e repoindex.Entry) error {
		files[attest.KeyOf(e.SHA256)] = e.File
		return nil
	})
	return files
}

// ReadEntries returns the entries of the index at a path, as [Index.Packages] finds them.
func ReadEntries(path string) ([]repoindex.Entry, error) {
	x, err := Read(path)
	if err != nil {
		return nil, err
	}
	return x.ReadEntries()
}

// ReadEntries reads the entries of the packages that x lists.
func (x *Index) ReadEntries() ([]repoindex.Entry, error) {
	var entries []repoindex.Entry
	err := x.Packages(func(e repoindex.Entry) error {
		if len(entries) == cap(entries) {
			entries = slices.Grow(entries, len(entries)) // append alone would copy each large entry about four times.
		}
		entries = append(entries, e)
		return nil
	})
	return entries, err
}

// Left returns the sorted paths of the files in before that the signed index at path no
// longer lists, or nil if it cannot read that index. It calls warn if the index's decision
// also records the removal of files that are not in before. That happens when a repository
// tool has worked on a stale copy of the repository.
func (before Listed) Left(path string, warn func(format string, args ...any)) []string {
	x, err := Read(path)
	if err != nil {
		return nil
	}
	if n := before.countUnknownRemovals(x.Format.EvidencePath(path)); n > 0 {
		warn("the new index lacks at least %s that another run had added; publish the packages of that run again if clients need them", words.Count(n, "package"))
	}
	listed, err := x.digests()
	if err != nil {
		return nil
	}
	left := maps.Clone(before)
	for _, file := range listed {
		delete(left, attest.KeyOf(file))
	}
	return slices.Sorted(maps.Values(left))
}

// countUnknownRemovals returns the number of files that the decision in the evidence at
// evidencePath records as removed, and that are not in before. A decision omits a file that
// was already removed once, so the count can be too low.
func (before Listed) countUnknownRemovals(evidencePath string) int {
	bundle, _, err := ReadEvidence(evidencePath)
	if err != nil {
		return 0
	}
	decision, err := attest.ParseIndexDecision(bundle.Decision.Envelope.Payload)
	if err != nil {
		return 0
	}
	unknown := map[attest.Key]bool{}
	for _, removed := range decision.Removed {
		if _, known := before[removed.File]; !known {
			unknown[removed.File] = true
		}
	}
	return len(unknown)
}
