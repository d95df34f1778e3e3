package coverage

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// recordDepartures records in the result which files of the previous index, before, are no
// longer in the new index, after. The decision about the index carries these records into
// the log, where later evaluations find them and prevent downgrades.
//
// A file is recorded as barred if the new index lists another file of its package for the
// same machines, in any version. Otherwise it is recorded as removed. A record that the
// log already has is not repeated. A removed file may return, but a barred file may do so
// only in special cases.
func (e *evaluation) recordDepartures(before, after *Listing) {
	// Find the files that are gone, and then which of their packages the new index still
	// lists.
	var gone []*listedFile
	isListed := map[attest.Key]bool{} // whether after lists the package; has only the keys of the files in gone
	for p, stays := range before.pairs(after) {
		// A file that is now listed as another package has left its former package.
		if stays == nil || stays.id != p.id {
			gone = append(gone, p)
			isListed[p.id] = false
			isListed[p.otherClassKey] = false
		}
	}
	for pkg := range after.keys {
		if _, wanted := isListed[pkg]; wanted {
			isListed[pkg] = true
		}
	}

	r := &e.result
	// The log keeps the records of earlier decisions, so a file is not barred twice, and
	// not recorded as removed if it still has that record.
	for _, p := range gone {
		// The name of an rpm file lacks the version's epoch, so extra records preserve it.
		r.Removed = append(r.Removed, p.epochRecords()...)
		// otherClassKey finds a successor for all architectures if p is for a specific one,
		// and vice versa.
		hasSuccessor := isListed[p.id] || isListed[p.otherClassKey]
		if hasSuccessor && !e.wasReplaced(p) {
			r.Barred = append(r.Barred, p.key())
		}
		if !hasSuccessor && !e.wasRemoved(p) {
			r.Removed = append(r.Removed, p.asRemoved()...)
		}
	}
	r.Barred = append(r.Barred, e.findReplacedLater(after)...)

	attest.SortRemoved(r.Removed)
	attest.SortKeys(r.Barred)
	r.Removed = slices.Compact(r.Removed)
	r.Barred = slices.Compact(r.Barred)
}

// keys yields the package keys under which the files of l replace other files: the key for
// the file's own architecture, and the key that matches across specific architectures and
// "all". A key may occur more than once.
func (l *Listing) keys(yield func(attest.Key) bool) {
	for _, p := range l.packages {
		if !yield(p.id) || !yield(p.classKey) {
			return
		}
	}
}

// findReplacedLater returns the files that an earlier decision recorded as removed, and
// that another version now replaces: the new index, after, lists their package again, but
// not these files.
func (e *evaluation) findReplacedLater(after *Listing) []attest.Key {
	// Collect the log's records of removed files for every package in the new index.
	removed := map[attest.Removed]struct{}{}
	done := map[attest.Key]bool{} // keys whose records were copied, since many entries can have one key
	for pkg := range after.keys {
		if done[pkg] {
			continue
		}
		for _, file := range e.log.Removed(e.q.Previous, pkg) {
			done[pkg] = true
			removed[attest.Removed{Package: pkg, File: file}] = struct{}{}
		}
	}
	if len(removed) == 0 {
		return nil
	}
	// A file that is listed again has returned. All other files are replaced.
	for _, p := range after.packages {
		for _, r := range p.asRemoved() {
			delete(removed, r)
		}
	}
	var files []attest.Key
	for r := range removed {
		files = append(files, r.File)
	}
	return files
}

// wasRemoved reports whether the log records p as removed from the index, with no other
// version in its place.
func (e *evaluation) wasRemoved(p *listedFile) bool {
	return slices.Contains(e.log.Removed(e.q.Previous, p.id), p.key())
}

// wasReplaced reports whether the log records that another version has ever replaced p in
// the index.
func (e *evaluation) wasReplaced(p *listedFile) bool { return e.log.Barred(e.q.Previous, p.key()) }

// Omitted reports whether r has a barred or removed file that the log, as of decision, does
// not record. A removed file also counts as recorded if the log has it as barred. r must be
// the result of [Judge] for the index of that decision.
func (r Result) Omitted(log History, decision attest.Digest) bool {
	for _, file := range r.Barred {
		if !log.Barred(decision, file) {
			return true
		}
	}
	for _, left := range r.Removed {
		isRemoved := slices.Contains(log.Removed(decision, left.Package), left.File)
		if !isRemoved && !log.Barred(decision, left.File) {
			return true
		}
	}
	return false
}
