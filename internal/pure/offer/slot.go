package offer

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/pure/indexrecord"
)

// Slot is one package as the machines of one architecture see it. A slot has at most one offer.
type Slot struct {
	Package   string
	Component string
	// Architecture is the format's AnyArchitecture for the machines that have no file of their own.
	Architecture string
}

func sortedSlots[V any](slots map[Slot]V) []Slot {
	return slices.SortedFunc(maps.Keys(slots), func(a, b Slot) int {
		return cmp.Or(cmp.Compare(a.Package, b.Package), cmp.Compare(a.Component, b.Component), cmp.Compare(a.Architecture, b.Architecture))
	})
}

// record is a [History] that is arranged for questions.
type record struct {
	*History

	byPackage   map[string][]Span
	firstListed map[attest.Digest]int64
}

func newRecord(h *History) *record {
	r := &record{History: h, byPackage: map[string][]Span{}, firstListed: map[attest.Digest]int64{}}
	for _, s := range h.Spans {
		r.byPackage[s.Name] = append(r.byPackage[s.Name], s)
		if first, known := r.firstListed[s.SHA256]; !known || s.Entered < first {
			r.firstListed[s.SHA256] = s.Entered
		}
	}
	return r
}

// slotsOf returns the slots in which a file can be the offer.
func (r *record) slotsOf(s Span) []Slot {
	if !r.Format.ManyArchitectures {
		return []Slot{{s.Name, s.Component, r.Format.AnyArchitecture}}
	}
	slots := map[Slot]bool{{s.Name, s.Component, s.Architecture}: true}
	for _, other := range r.byPackage[s.Name] {
		if r.Format.ServesAllOf(s.Architecture, other.Architecture) {
			slots[Slot{s.Name, s.Component, other.Architecture}] = true
		}
	}
	return sortedSlots(slots)
}

func (r *record) fits(s Span, slot Slot) bool {
	return s.Name == slot.Package && s.Component == slot.Component && r.Format.ServesAllOf(s.Architecture, slot.Architecture)
}

// spansIn returns all that the index has ever listed in a slot.
func (r *record) spansIn(slot Slot) []Span {
	return filter(r.byPackage[slot.Package], func(s Span) bool { return r.fits(s, slot) })
}

// listedIn returns what an index listed in a slot.
func (r *record) listedIn(slot Slot, index int64) []Span {
	return filter(r.spansIn(slot), func(s Span) bool { return s.IsListedIn(index) })
}

// highest returns the file that a machine chooses among some files, or nil if there are none.
func (r *record) highest(spans []Span) *Span {
	if len(spans) == 0 {
		return nil
	}
	return new(slices.MaxFunc(spans, r.compareSpans))
}

func (r *record) compareSpans(a, b Span) int {
	return cmp.Or(r.compare(a.File, b.File), cmp.Compare(a.End(), b.End()), cmp.Compare(a.FileName, b.FileName))
}

// offerIn returns what the last signed index offers in a slot, or nil.
func (r *record) offerIn(slot Slot) *Span {
	return r.highest(filter(r.spansIn(slot), Span.IsListed))
}

// lastOfferBefore returns the last offer that a slot had before an index, even if the slot was empty in
// between. It returns nil if the slot had never had an offer.
func (r *record) lastOfferBefore(slot Slot, index int64) *Span {
	earlier := filter(r.spansIn(slot), func(s Span) bool { return s.Entered < index })
	var until int64 = indexrecord.Unrecorded
	for _, s := range earlier {
		until = max(until, min(s.End(), index))
	}
	return r.highest(filter(earlier, func(s Span) bool { return s.End() >= until }))
}

// lastSpanOf returns the last time for which the file of a span was listed in the same component.
func (r *record) lastSpanOf(s Span) Span {
	for _, other := range r.byPackage[s.Name] {
		if other.SHA256 == s.SHA256 && other.Component == s.Component && other.End() > s.End() {
			s = other
		}
	}
	return s
}

// wasPushedOut reports whether a file left a slot because the index had enough newer versions. Only the
// newer files for which counts is true are considered.
func (r *record) wasPushedOut(s Span, slot Slot, counts func(Span) bool) bool {
	newer := map[string]bool{}
	for _, other := range r.listedIn(slot, s.Left) {
		if counts(other) && r.compare(other.File, s.File) > 0 {
			newer[other.Version] = true
		}
	}
	return len(newer) >= s.Keep
}

// wasRemoved reports whether a file has left although the index had room for it on some machines. A publisher's
// removal deletes the file. So if the host still holds it, it has left only an index that was never served.
func (r *record) wasRemoved(s Span) bool {
	hadRoom := func(slot Slot) bool { return !r.wasPushedOut(s, slot, func(Span) bool { return true }) }
	return !s.IsListed() && !r.Host.holds(s.File) && slices.ContainsFunc(r.slotsOf(s), hadRoom)
}

// releaseOf returns the spans of all files that were built with a file.
func (r *record) releaseOf(f File) []Span {
	return filter(r.Spans, func(s Span) bool { return r.isSameRelease(f, s.File) })
}
