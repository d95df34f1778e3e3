package history

import (
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// SpansOf returns the history of an index of which only the current entries are known. Each
// entry becomes a [Span], a period during which the index listed a file. The spans have an
// unknown start and are still open.
func SpansOf(listed []repoindex.Entry) []Span {
	spans := make([]Span, len(listed))
	for i, e := range listed {
		spans[i] = Span{File: indexrecord.FileOf(e), Component: indexrecord.ComponentOf(e), Entered: indexrecord.Unrecorded}
	}
	return spans
}

// CompareWith compares the rollback plan with an index, given as its entries in listed. It
// returns a change for each [Slot] (one package on one architecture) of p.Offers in which
// machines would not get the planned file from that index. Before is the file that they
// would get, and After the planned file.
func (p *Plan) CompareWith(format *indexformat.Format, listed []repoindex.Entry) []Change {
	r := newRecord(&History{Format: format, Spans: SpansOf(listed)})
	var differing []Change
	for _, planned := range p.Offers {
		change := Change{Slot: planned.Slot, After: planned.After}
		if planned.After != nil && planned.Component == "" {
			// The plan's history lacked the package, so take its component from the index.
			change.Component = r.spanFor(*planned.After).Component
		}
		if offered := r.offerIn(change.Slot); offered != nil {
			change.Before = &offered.File
		}
		if change.Differs() {
			differing = append(differing, change)
		}
	}
	return differing
}
