package history

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/retention"
)

// Slot is one package as the machines of one architecture see it. A slot has at most one
// offer: the file that these machines choose, which is the highest listed version.
type Slot struct {
	Package   string
	Component string
	// Architecture is the machines' architecture. The format's AnyArchitecture stands for
	// all machines for which the package has no architecture-specific file or, in a format
	// with one architecture per index, for all machines.
	Architecture string
}

func sortedSlots[V any](slots map[Slot]V) []Slot {
	return slices.SortedFunc(maps.Keys(slots), func(a, b Slot) int {
		return cmp.Or(cmp.Compare(a.Package, b.Package), cmp.Compare(a.Component, b.Component), cmp.Compare(a.Architecture, b.Architecture))
	})
}

// record is a [History] with lookup tables. The history consists of [Span] values, each a
// period during which the index listed a file. The periods are measured in the numbers of
// the successive signed indexes.
type record struct {
	*History

	byPackage map[string][]Span
	// firstListed maps each file to the number of the first index that listed it.
	firstListed map[attest.Digest]int64
	bySlot      map[Slot]*slotRecord // filled by [record.slot]
}

// slotRecord is the part of a [record] that is about one slot.
type slotRecord struct {
	spans   []Span  // the highest first
	emptied []int64 // the numbers of the indexes that dropped the slot's last files, in order
}

func newRecord(h *History) *record {
	r := &record{History: h, byPackage: map[string][]Span{}, firstListed: map[attest.Digest]int64{}, bySlot: map[Slot]*slotRecord{}}
	for _, s := range h.Spans {
		r.byPackage[s.Name] = append(r.byPackage[s.Name], s)
		if first, known := r.firstListed[s.SHA256]; !known || s.Entered < first {
			r.firstListed[s.SHA256] = s.Entered
		}
	}
	return r
}

// slotsOf returns the slots in which s can be the offer. An architecture-independent file
// has its own slot, and also a slot for each architecture for which the history has a file
// of its package. In a format with one architecture per index, every file has a single
// slot.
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

// fits reports whether s is a file of slot's package and component that the slot's machines
// can install.
func (r *record) fits(s Span, slot Slot) bool {
	return s.Name == slot.Package && s.Component == slot.Component && r.Format.ServesAllOf(s.Architecture, slot.Architecture)
}

// slot returns the record of a slot, which the caller must not change.
func (r *record) slot(slot Slot) *slotRecord {
	if r.bySlot[slot] != nil {
		return r.bySlot[slot]
	}
	own := &slotRecord{spans: filter(r.byPackage[slot.Package], func(s Span) bool { return r.fits(s, slot) })}
	r.bySlot[slot] = own

	slices.SortFunc(own.spans, func(a, b Span) int { return cmp.Compare(a.Entered, b.Entered) })
	var filledUntil int64 = indexrecord.Unrecorded
	for i, s := range own.spans {
		filledUntil = max(filledUntil, s.End())
		if filledUntil != math.MaxInt64 && (i+1 == len(own.spans) || own.spans[i+1].Entered > filledUntil) {
			own.emptied = append(own.emptied, filledUntil)
		}
	}
	slices.SortFunc(own.spans, func(a, b Span) int { return r.compareSpans(b, a) })
	return own
}

// spansIn returns the spans of all files that the index has ever listed in slot, the highest
// first. The caller must not change them.
func (r *record) spansIn(slot Slot) []Span { return r.slot(slot).spans }

// listedIn returns the files that the signed index with the given number listed in slot.
func (r *record) listedIn(slot Slot, index int64) []Span {
	return filter(r.spansIn(slot), func(s Span) bool { return s.IsListedIn(index) })
}

// highest returns the file that a machine would choose among spans, or nil if spans is
// empty.
func (r *record) highest(spans []Span) *Span {
	if len(spans) == 0 {
		return nil
	}
	return new(slices.MaxFunc(spans, r.compareSpans))
}

// compareSpans orders spans by version, then by their end, and then by file name.
func (r *record) compareSpans(a, b Span) int {
	return cmp.Or(r.compare(a.File, b.File), cmp.Compare(a.End(), b.End()), cmp.Compare(a.FileName, b.FileName))
}

// offerIn returns the highest file that is currently listed in slot, or nil.
func (r *record) offerIn(slot Slot) *Span {
	spans := r.spansIn(slot)
	if i := slices.IndexFunc(spans, Span.IsListed); i >= 0 {
		return new(spans[i])
	}
	return nil
}

// lastOfferBefore returns the last offer that slot had before the index with the given
// number, even if the slot was empty in between. It returns nil if the slot had no offer
// before that index.
func (r *record) lastOfferBefore(slot Slot, index int64) *Span {
	earlier := filter(r.spansIn(slot), func(s Span) bool { return s.Entered < index })
	// Find the point up to which the slot last had files, and choose among the files that
	// were listed until then.
	var until int64 = indexrecord.Unrecorded
	for _, s := range earlier {
		until = max(until, min(s.End(), index))
	}
	return r.highest(filter(earlier, func(s Span) bool { return s.End() >= until }))
}

// lastSpanOf returns the last span of the same file in the same component as s. A file has
// several spans if it left the index and returned.
func (r *record) lastSpanOf(s Span) Span {
	for _, other := range r.byPackage[s.Name] {
		if other.SHA256 == s.SHA256 && other.Component == s.Component && other.End() > s.End() {
			s = other
		}
	}
	return s
}

// wasPushedOut reports whether s was dropped to make room: the higher versions that the first
// index without s had in slot explain its departure, given that this index kept s.Keep
// versions. Only the files for which counts returns true are counted.
func (r *record) wasPushedOut(s Span, slot Slot, counts func(Span) bool) bool {
	newer := map[string]bool{}
	for _, other := range r.listedIn(slot, s.Left) {
		if counts(other) && r.compare(other.File, s.File) > 0 {
			newer[other.Version] = true
		}
	}
	return retention.IsPushedOut(s.Version, slices.Collect(maps.Keys(newer)), s.Keep)
}

// wasRemoved reports whether the publisher removed s: it left the index although there was
// room for it in some slot. A removal also deletes the file from the [Host], the server of
// the repository. So if the host still has the file, the index without it was never served,
// and it does not count as removed.
func (r *record) wasRemoved(s Span) bool {
	hadRoom := func(slot Slot) bool { return !r.wasPushedOut(s, slot, func(Span) bool { return true }) }
	return !s.IsListed() && !r.Host.holds(s.File) && slices.ContainsFunc(r.slotsOf(s), hadRoom)
}

// releaseOf returns the spans of all files of f's release, including those of f.
func (r *record) releaseOf(f File) []Span {
	return filter(r.Spans, func(s Span) bool { return r.isSameRelease(f, s.File) })
}
