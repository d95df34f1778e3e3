package coverage

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// leave notes what is listed no more: a file is barred if another version is listed, and else
// removed.
func (e *evaluation) leave(now *Listing) {
	r := &e.result
	var gone []*listed
	stays := map[attest.Key]bool{} // whether the packages of those files are still listed
	for p, q := range e.before.pairs(now) {
		if q == nil {
			gone = append(gone, p)
			stays[p.id] = false
			stays[p.instead] = false
		}
	}
	for pkg := range now.keys {
		if _, asked := stays[pkg]; asked {
			stays[pkg] = true
		}
	}
	replaced := func(r attest.Removed) bool { return stays[r.Package] }
	for _, p := range gone {
		file, left := attest.KeyOf(p.sha256), p.removed()
		switch {
		case slices.ContainsFunc(left[:], replaced):
			if !e.log.Barred(e.q.Previous, file) {
				r.Barred = append(r.Barred, file)
			}
		case !e.wasRemoved(p):
			r.Removed = append(r.Removed, left[:]...)
		}
	}
	r.Barred = append(r.Barred, e.replacedLater(now)...)
	attest.SortRemoved(r.Removed)
	attest.SortKeys(r.Barred)
	r.Removed, r.Barred = slices.Compact(r.Removed), slices.Compact(r.Barred)
}

// keys yields those under which the listed packages replace others, some of them more than once.
func (l *Listing) keys(yield func(attest.Key) bool) {
	for _, p := range l.packages {
		if !yield(p.id) || !yield(p.beside) {
			return
		}
	}
}

// replacedLater returns the files that were removed earlier and are not back, although their
// package is among those that are listed now.
func (e *evaluation) replacedLater(now *Listing) (files []attest.Key) {
	removed := map[attest.Removed]struct{}{}
	done := map[attest.Key]bool{} // many entries can have one key
	for pkg := range now.keys {
		if done[pkg] {
			continue
		}
		for _, file := range e.log.Removed(e.q.Previous, pkg) {
			done[pkg] = true
			removed[attest.Removed{Package: pkg, File: file}] = struct{}{}
		}
	}
	for _, p := range now.packages {
		for _, r := range p.removed() {
			delete(removed, r)
		}
	}
	for r := range removed {
		files = append(files, r.File)
	}
	return files
}

// wasRemoved reports whether the log has a file as one that left without a successor.
func (e *evaluation) wasRemoved(p *listed) bool {
	return slices.Contains(e.log.Removed(e.q.Previous, p.id), attest.KeyOf(p.sha256))
}

// Omitted reports whether a logged decision fails to list a file that left its index. r is the
// result for that index.
func (r Result) Omitted(log History, decision attest.Digest) bool {
	return slices.ContainsFunc(r.Barred, func(file attest.Key) bool { return !log.Barred(decision, file) }) ||
		slices.ContainsFunc(r.Removed, func(left attest.Removed) bool {
			return !log.Barred(decision, left.File) && !slices.Contains(log.Removed(decision, left.Package), left.File)
		})
}
