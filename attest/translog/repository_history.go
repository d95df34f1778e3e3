package translog

import (
	"iter"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// history records the files that the decisions about one repository index list as having
// left it. A decision lists such a file as removed if no other version took its place, and
// as barred if one did. A removed file may return, but a barred file normally may not,
// because that would undo an upgrade. Files and packages are identified by an [attest.Key].
//
// The decisions are numbered from 1, so that a query can ask for the state as of any
// earlier decision without replaying the decisions before it.
type history struct {
	newest     attest.Digest // statement of the newest decision
	decisions  int
	times      []attest.Time                        // the time of each decision; decision n is times[n-1]
	removed    map[attest.Key][]removal             // by package
	barred     map[attest.Key][]int                 // by file, the decisions that barred it
	departures map[attest.Key][]int                 // by file, the decisions that removed or barred it
	signed     map[attest.IndexFile][]attest.Digest // by index file, the decisions under which it was signed
}

// removal is a file that a decision lists as removed.
type removal struct {
	file     attest.Key
	decision int
}

func newHistory() *history {
	return &history{
		removed:    map[attest.Key][]removal{},
		barred:     map[attest.Key][]int{},
		departures: map[attest.Key][]int{},
		signed:     map[attest.IndexFile][]attest.Digest{},
	}
}

// add records the next decision, with the files that it removes and bars.
func (h *history) add(statement attest.Digest, d attest.IndexDecision) {
	h.newest = statement
	h.decisions++
	h.times = append(h.times, d.Decided)
	for _, r := range d.Removed {
		h.departures[r.File] = append(h.departures[r.File], h.decisions)
		h.removed[r.Package] = append(h.removed[r.Package], removal{r.File, h.decisions})
	}
	for _, file := range d.Barred {
		h.departures[file] = append(h.departures[file], h.decisions)
		h.barred[file] = append(h.barred[file], h.decisions)
	}
}

// barredIn reports whether file was barred by a decision with a number from first to last,
// inclusive.
func (h *history) barredIn(file attest.Key, first, last int) bool {
	return slices.ContainsFunc(h.barred[file], func(n int) bool { return first <= n && n <= last })
}

// removedAsOf returns the files of pkg that count as removed after the decision with the
// given number: they were removed by it or earlier, and not barred between their removal
// and that decision.
func (h *history) removedAsOf(decision int, pkg attest.Key) (files []attest.Key) {
	for _, r := range h.removed[pkg] {
		if r.decision <= decision && !h.barredIn(r.file, r.decision, decision) {
			files = append(files, r.file)
		}
	}
	return files
}

// Removed returns the files of pkg that an index's decisions, up to the one with the given
// digest, list as removed and have not barred since. Such files may be listed again, and
// some may already be. See [attest.IndexDecision].
func (f *Follower) Removed(decision attest.Digest, pkg attest.Key) []attest.Key {
	d := f.state.indexDecisions[decision]
	if d == nil {
		return nil
	}
	return d.history.removedAsOf(d.number, pkg)
}

// EverRemoved is [Follower.Removed], but also returns the files that were barred after their removal.
func (f *Follower) EverRemoved(decision attest.Digest, pkg attest.Key) []attest.Key {
	d := f.state.indexDecisions[decision]
	if d == nil {
		return nil
	}
	var files []attest.Key
	for _, r := range d.history.removed[pkg] {
		if r.decision <= d.number {
			files = append(files, r.file)
		}
	}
	return files
}

// LeftAt returns the time of the last decision that lists file as removed or barred, among
// an index's decisions up to the one with the given digest. It returns zero if there is
// none.
func (f *Follower) LeftAt(decision attest.Digest, file attest.Key) attest.Time {
	d := f.state.indexDecisions[decision]
	if d == nil {
		return 0
	}
	for _, number := range slices.Backward(d.history.departures[file]) {
		if number <= d.number {
			return d.history.times[number-1]
		}
	}
	return 0
}

// Barred reports whether one of an index's decisions, up to the one with the given digest,
// lists file as barred.
func (f *Follower) Barred(decision attest.Digest, file attest.Key) bool {
	d := f.state.indexDecisions[decision]
	return d != nil && d.history.barredIn(file, 1, d.number)
}

// Replaced yields the name and the key of each decided file of suite for which
// [Follower.Barred] is true, in no particular order. It scans all files of the suite.
func (f *Follower) Replaced(decision attest.Digest, suite string) iter.Seq2[string, attest.Key] {
	return func(yield func(string, attest.Key) bool) {
		for name, o := range f.state.names[suite] {
			file := attest.KeyOf(f.state.files[o.file])
			if f.Barred(decision, file) && !yield(name, file) {
				return
			}
		}
	}
}

// ReportedAt returns the time at which an index was last decided under the rule
// [attest.IndexReport], as of the index decision with the given digest. It returns zero if
// that never happened.
func (f *Follower) ReportedAt(decision attest.Digest) attest.Time {
	d := f.state.indexDecisions[decision]
	if d == nil {
		return 0
	}
	return d.reportedAt
}

// Left returns all removed and all barred files of an index as of its newest decision; see
// [Follower.Removed] and [Follower.Barred]. The caller may modify the maps, which are nil
// if the index has no decision.
func (f *Follower) Left(suite, index string) (removed map[attest.Removed]struct{}, barred map[attest.Key]struct{}) {
	h := f.state.indexes[indexName{suite, index}]
	if h == nil {
		return nil, nil
	}
	removed = map[attest.Removed]struct{}{}
	barred = map[attest.Key]struct{}{}
	for pkg := range h.removed {
		for _, file := range h.removedAsOf(h.decisions, pkg) {
			removed[attest.Removed{Package: pkg, File: file}] = struct{}{}
		}
	}
	for file := range h.barred {
		barred[file] = struct{}{}
	}
	return removed, barred
}

// SignedIndex reports whether the log has a signature on exactly this file for the named
// index of suite. except is the digest of a decision whose signatures do not count.
func (f *Follower) SignedIndex(suite, index string, file attest.IndexFile, except attest.Digest) bool {
	h := f.state.indexes[indexName{suite, index}]
	return h != nil && slices.ContainsFunc(h.signed[file], func(d attest.Digest) bool { return d != except })
}
