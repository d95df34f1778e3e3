package translog

import (
	"iter"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// history records the decisions about one repository index. It numbers them from 1, so that it can
// answer for the time of any earlier decision. Neither a new decision nor a question costs more when the
// history is longer.
type history struct {
	newest     attest.Digest // statement of the newest decision
	decisions  int
	times      []attest.Time                        // when each decision was made, the first at place 0
	removed    map[attest.Key][]removal             // by package
	barred     map[attest.Key][]int                 // by file, the decisions that barred it
	departures map[attest.Key][]int                 // by file, the decisions that removed or barred it
	signed     map[attest.IndexFile][]attest.Digest // the decisions that were signed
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

// barredIn reports whether a decision from first to last barred a file.
func (h *history) barredIn(file attest.Key, first, last int) bool {
	return slices.ContainsFunc(h.barred[file], func(n int) bool { return first <= n && n <= last })
}

// removedAsOf returns the files of a package that were removed up to a decision, and were not barred
// between their removal and that decision.
func (h *history) removedAsOf(decision int, pkg attest.Key) (files []attest.Key) {
	for _, r := range h.removed[pkg] {
		if r.decision <= decision && !h.barredIn(r.file, r.decision, decision) {
			files = append(files, r.file)
		}
	}
	return files
}

// Removed returns the files of a package that had left an index after a decision about it,
// without another version in their place. They may return, and some may be back. See
// [attest.IndexDecision].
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

// LeftAt returns the time of the last decision that lists a file as removed or barred, up to and
// including a decision about the index. It is zero if the file has never left the index.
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

// Barred reports whether a decision about an index, or one before it, says that another version
// replaced a file.
func (f *Follower) Barred(decision attest.Digest, file attest.Key) bool {
	d := f.state.indexDecisions[decision]
	return d != nil && d.history.barredIn(file, 1, d.number)
}

// Replaced yields the name and the key of each decided file of a suite for which [Follower.Barred] is
// true, in no order. It goes through all files of the suite.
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

// ReportedAt returns when an index was last decided under the rule report, up to and including a
// decision about it. It is zero if that never happened.
func (f *Follower) ReportedAt(decision attest.Digest) attest.Time {
	d := f.state.indexDecisions[decision]
	if d == nil {
		return 0
	}
	return d.reported
}

// Left returns all that [Follower.Removed] and [Follower.Barred] say after the newest decision
// about an index. The caller may change the maps.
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

// SignedIndex reports whether exactly this file was signed before for an index of a suite. It ignores a
// signature on the decision with the digest except.
func (f *Follower) SignedIndex(suite, index string, file attest.IndexFile, except attest.Digest) bool {
	h := f.state.indexes[indexName{suite, index}]
	return h != nil && slices.ContainsFunc(h.signed[file], func(d attest.Digest) bool { return d != except })
}
