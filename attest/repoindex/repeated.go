package repoindex

import (
	"io"
	"slices"
	"strings"
)

// maxRepeatedList is the size in bytes of the largest list whose entries are kept in memory
// for reuse with an identical next list.
const maxRepeatedList = 8 << 20

// cachingReader reads the lists for [Release.ReadAgain]. A repository of mostly
// architecture-independent packages has the same list for many architectures, so the reader
// keeps the entries of a small list, and reuses them if the next list is identical.
type cachingReader struct {
	lists  []List
	open   func(File) (io.ReadCloser, error)
	recall Recall

	// If isKept is true, the next list to be read is identical to the list that was read
	// last, and kept holds the entries of that list.
	kept   []entryAt
	isKept bool
}

type entryAt struct {
	entry Entry
	line  int
}

// readList is the [listReader] of [Release.ReadAgain]. It must be called for each list in
// order, and not after an error.
func (r *cachingReader) readList(i int, mayMiss func(string) bool, tally *indexTally, visit func(Entry) error) error {
	l := r.lists[i]
	isRepeatedNext := i+1 < len(r.lists) && l.hasDigestsOf(r.lists[i+1])
	// This list equals the previous one, so replay its entries. addEntry has already
	// accepted them, so they are only counted.
	if r.isKept {
		r.isKept = isRepeatedNext
		return r.replayKept(l.Name, checkedBy(tally.count, visit))
	}
	visit = checkedBy(tally.addEntry, visit)
	// Read this list, and keep its entries if the next list is the same and they fit in
	// memory. Do not keep them if one of its files may be missing. Such a file may go
	// unchecked, so it cannot substitute for the same file of the next list.
	mayBeMissing := func(f File) bool { return mayMiss(f.Name) }
	r.isKept = isRepeatedNext && l.Size <= maxRepeatedList && !slices.ContainsFunc(l.forms(), mayBeMissing)
	r.kept = nil
	keepAndPass := func(e Entry, line int) error {
		if r.isKept {
			r.kept = append(r.kept, entryAt{e, line})
		}
		return passEntry(e, l.Name, line, visit)
	}
	return l.readAllForms(r.open, mayMiss, func(text io.Reader) error { return r.recall.readPackages(text, keepAndPass) })
}

func (r *cachingReader) replayKept(list string, visit func(Entry) error) error {
	for _, k := range r.kept {
		if err := passEntry(k.entry, list, k.line, visit); err != nil {
			return err
		}
	}
	return nil
}

// hasDigestsOf reports whether two lists come in the same compression formats, with the
// same size and digests in each.
func (l List) hasDigestsOf(other List) bool {
	return slices.EqualFunc(l.forms(), other.forms(), func(a, b File) bool {
		a.Name = strings.TrimPrefix(a.Name, l.Name)
		b.Name = strings.TrimPrefix(b.Name, other.Name)
		return a == b
	})
}
