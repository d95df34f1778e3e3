package history

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// Difference is the comparison of an index with the previous index. [Between] creates it.
type Difference struct {
	before, after *record
}

// Between compares the entries of two repository indexes. It leaves out the packages for
// which both list the same files in the same components.
func Between(format *indexformat.Format, before, after []repoindex.Entry) Difference {
	changed := changedPackages(before, after)
	recordOf := func(entries []repoindex.Entry) *record {
		entries = filter(entries, func(e repoindex.Entry) bool { return changed[e.Name] })
		return newRecord(&History{Format: format, Spans: withoutRepeats(SpansOf(entries))})
	}
	return Difference{recordOf(before), recordOf(after)}
}

// changedPackages returns the names of the packages that have a file that only one of two
// indexes lists in some component.
func changedPackages(before, after []repoindex.Entry) map[string]bool {
	type listing struct {
		file      attest.Digest
		component string
	}
	changed := map[string]bool{}
	markMissing := func(entries, others []repoindex.Entry) {
		isListed := make(map[listing]bool, len(others))
		for _, e := range others {
			isListed[listing{e.SHA256, indexrecord.ComponentOf(e)}] = true
		}
		for _, e := range entries {
			if !isListed[listing{e.SHA256, indexrecord.ComponentOf(e)}] {
				changed[e.Name] = true
			}
		}
	}
	markMissing(before, after)
	markMissing(after, before)
	return changed
}

// withoutRepeats removes duplicates from spans. Here a [Span] stands for one listed file in
// one component, so duplicates occur if a file is in the lists of several architectures.
func withoutRepeats(spans []Span) []Span {
	seen := map[Span]bool{}
	return filter(spans, func(s Span) bool {
		isFirst := !seen[s]
		seen[s] = true
		return isFirst
	})
}

// Updates returns the offers that differ between the two indexes, sorted by package. An
// offer is the file that machines choose in a [Slot], which is one package on one
// architecture.
func (d Difference) Updates() []Update {
	both := newRecord(&History{Format: d.after.Format, Spans: slices.Concat(d.before.Spans, d.after.Spans)})
	slots := map[Slot]bool{}
	for _, s := range both.Spans {
		for _, slot := range both.slotsOf(s) {
			slots[slot] = true
		}
	}
	// Group the slots by package and component, so that summarize can merge the
	// architectures.
	byPackage := map[Slot][]Change{}
	for _, slot := range sortedSlots(slots) {
		key := Slot{Package: slot.Package, Component: slot.Component}
		byPackage[key] = append(byPackage[key], Change{slot, d.before.fileIn(slot), d.after.fileIn(slot)})
	}
	var updates []Update
	for _, key := range sortedSlots(byPackage) {
		updates = append(updates, summarize(both.Format, byPackage[key])...)
	}
	return updates
}

// fileIn is [record.offerIn] for a caller that needs only the file.
func (r *record) fileIn(slot Slot) *File {
	if offered := r.offerIn(slot); offered != nil {
		return &offered.File
	}
	return nil
}

// hasEverListed reports whether any index in the history lists f. In a [Difference], each
// record holds only one index.
func (r *record) hasEverListed(f File) bool {
	_, isListed := r.firstListed[f.SHA256]
	return isListed
}

// Rival pairs a new file with another file of its package: either the file that machines
// choose instead, or the file that it replaces.
type Rival struct{ New, Other File }

// Outranked returns the new files that no machine chooses, because machines prefer a file
// that the earlier index already had. It omits a file that enters together with another
// version of its package for some of the same machines, because the publisher then lists
// older versions on purpose.
func (d Difference) Outranked() []Rival {
	var rivals []Rival
	for _, s := range d.entered() {
		// A file for all architectures that loses in its own slot loses in every slot.
		chosen := d.after.offerIn(Slot{s.Name, s.Component, s.Architecture})
		if d.before.hasEverListed(chosen.File) && !d.entersWithOtherVersion(s) {
			rivals = append(rivals, Rival{s.File, chosen.File})
		}
	}
	return rivals
}

// entersWithOtherVersion reports whether the later index also adds another version of the
// package of s for some of the same machines.
func (d Difference) entersWithOtherVersion(s Span) bool {
	return slices.ContainsFunc(d.after.byPackage[s.Name], func(other Span) bool {
		return !d.before.hasEverListed(other.File) && other.Version != s.Version && d.after.Format.ShareClients(s.Architecture, other.Architecture)
	})
}

// Added returns the files that only the later index lists.
func (d Difference) Added() []File { return filesOf(d.entered()) }

// SameVersions returns the new files that take the place of another file with an equal version.
func (d Difference) SameVersions() []Rival {
	var rivals []Rival
	for _, s := range d.entered() {
		for _, old := range d.before.byPackage[s.Name] {
			isReplaced := !d.after.hasEverListed(old.File) && d.after.Format.ShareClients(s.Architecture, old.Architecture)
			if isReplaced && d.after.compare(s.File, old.File) == 0 {
				rivals = append(rivals, Rival{s.File, old.File})
			}
		}
	}
	return rivals
}

// entered returns the spans of the files that only the later index lists.
func (d Difference) entered() []Span {
	return filter(d.after.Spans, func(s Span) bool { return !d.before.hasEverListed(s.File) })
}
