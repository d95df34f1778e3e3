package coverage_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

// Random histories rarely move a file between lists while another file takes its place. So this test
// tries every history of three indexes. The admins have exempted an unrelated file, and have signed
// nothing about lib.
func TestNoShortHistoryOverTwoListsTakesAClientBack(t *testing.T) {
	t.Parallel()
	indexes := allSmallIndexes(t)
	signed := 0
	for _, first := range indexes {
		start, isSigned := replay(t, first)
		if !isSigned {
			continue
		}
		for _, second := range indexes {
			if !first.listsHigherLib() && !second.listsHigherLib() {
				continue // No client has a version from which it could go back.
			}
			if !start.wouldSign(start.follower, second.listing) {
				continue // This saves a replay, which takes most of the time.
			}
			r, isSigned := replay(t, first, second)
			if !isSigned {
				continue
			}
			for _, third := range indexes {
				if r.wouldSign(nothingStopped{r.follower}, third.listing) {
					signed++
					wantNoClientBack(t, first.entries, second.entries, third.entries)
				}
			}
		}
	}
	t.Logf("the signer accepts %d histories", signed)
	if signed == 0 {
		t.Error("the signer accepts no history at all")
	}
}

// The files of the short histories. Only the driver was not rebuilt.
var (
	oldLib       = label{"lib", 1, "amd64"}
	oldLibForAll = label{"lib", 2, "all"}
	newLib       = label{"lib", 3, "amd64"}
	exemptDriver = label{"driver", 1, "amd64"}
)

// smallIndex is an index with at most one file in each list.
type smallIndex struct {
	entries []entry
	text    string
	listing *coverage.Listing
}

func (x smallIndex) listsHigherLib() bool {
	return slices.ContainsFunc(x.entries, func(e entry) bool { return e.file == newLib || e.file == oldLibForAll })
}

func allSmallIndexes(t *testing.T) []smallIndex {
	t.Helper()
	var all []smallIndex
	for _, main := range contentsOf("main") {
		for _, contrib := range contentsOf("contrib") {
			x := smallIndex{entries: slices.Concat(main, contrib)}
			x.text, x.listing = aptFormat.read(t, x.entries)
			all = append(all, x)
		}
	}
	return all
}

// contentsOf returns what a list may have: nothing, a version of lib, or the driver under the name lib.
func contentsOf(list string) [][]entry {
	return [][]entry{
		nil,
		{{oldLib, oldLib, list}},
		{{oldLibForAll, oldLibForAll, list}},
		{{newLib, newLib, list}},
		{{label{"lib", 0, "amd64"}, exemptDriver, list}},
		{{label{"lib", 9, "amd64"}, exemptDriver, list}},
	}
}

// replay returns a new repository in which some indexes are signed, unless the signer refuses one of them.
func replay(t *testing.T, indexes ...smallIndex) (r *repository, isSigned bool) {
	t.Helper()
	r = newRepository(t, attest.IndexAll)
	r.decide(t, aptFormat.asPackage(oldLib), aptFormat.asPackage(oldLibForAll), aptFormat.asPackage(newLib))
	r.exempt(t, aptFormat.asPackage(exemptDriver))
	for _, x := range indexes {
		if r.publishListing(t, x.text, x.listing).Refused > 0 {
			return nil, false
		}
	}
	return r, true
}

func (r *repository) wouldSign(log coverage.History, now *coverage.Listing) bool {
	newest, _ := r.follower.Newest(evidencetest.Suite, "main")
	q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, Publisher: "publisher", At: r.now, Previous: newest.Statement}
	return coverage.Judge(log, q, now, r.lastDecided).Refused == 0
}

// wantNoClientBack fails if a client would install a lower version of lib than from an earlier index.
func wantNoClientBack(t *testing.T, history ...[]entry) {
	t.Helper()
	for _, c := range aptFormat.clients() {
		highest := 0
		for _, listed := range history {
			for _, e := range c.choose(listed) {
				// The manual states this limit: a client can be given an exempt file under any name.
				if e.file == exemptDriver {
					continue
				}
				if e.version < highest {
					t.Errorf("the client %v goes back from version %d to %d in %v", c, highest, e.version, history)
				}
				highest = e.version
			}
		}
	}
}
