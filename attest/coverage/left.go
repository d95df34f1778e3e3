package coverage

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// recordDepartures notes in the result which files have left the index. A file is barred if another
// version of its package is listed. Otherwise it is removed.
func (e *evaluation) recordDepartures(before, now *Listing) {
	var gone []*listed
	isListed := map[attest.Key]bool{} // by the keys of the packages of the files that are gone
	for p, stays := range before.pairs(now) {
		// A file that is now listed as another package has left its former package.
		if stays == nil || stays.id != p.id {
			gone = append(gone, p)
			isListed[p.id] = false
			isListed[p.instead] = false
		}
	}
	for pkg := range now.keys {
		if _, wanted := isListed[pkg]; wanted {
			isListed[pkg] = true
		}
	}

	r := &e.result
	for _, p := range gone {
		r.Removed = append(r.Removed, p.epochRecords()...)
		hasSuccessor := isListed[p.id] || isListed[p.instead]
		if hasSuccessor && !e.wasReplaced(p) {
			r.Barred = append(r.Barred, p.key())
		}
		if !hasSuccessor && !e.wasRemoved(p) {
			r.Removed = append(r.Removed, p.asRemoved()...)
		}
	}
	r.Barred = append(r.Barred, e.findReplacedLater(now)...)

	attest.SortRemoved(r.Removed)
	attest.SortKeys(r.Barred)
	r.Removed = slices.Compact(r.Removed)
	r.Barred = slices.Compact(r.Barred)
}

// keys yields the keys under which the listed packages replace other files, some of them more than once.
func (l *Listing) keys(yield func(attest.Key) bool) {
	for _, p := range l.packages {
		if !yield(p.id) || !yield(p.beside) {
			return
		}
	}
}

// findReplacedLater returns the files that were removed earlier and are not back, although their
// package is listed again.
func (e *evaluation) findReplacedLater(now *Listing) []attest.Key {
	removed := map[attest.Removed]struct{}{}
	done := map[attest.Key]bool{} // Many entries can have one key.
	for pkg := range now.keys {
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
	for _, p := range now.packages {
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

// wasRemoved reports whether the log says that a file has left the index without a successor.
func (e *evaluation) wasRemoved(p *listed) bool {
	return slices.Contains(e.log.Removed(e.q.Previous, p.id), p.key())
}

// wasReplaced reports whether the log says that another version has ever replaced a file in the index.
func (e *evaluation) wasReplaced(p *listed) bool { return e.log.Barred(e.q.Previous, p.key()) }

// Omitted reports whether a logged decision fails to list a file that left its index. r is the
// result for that index.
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
