package history

import (
	"cmp"
	"slices"
)

// Plan describes what a rollback does to one index. The rollback withdraws the bad
// releases. For each affected [Slot] (one package on one architecture) it picks a target,
// which becomes the slot's offer: the file that machines choose there. The fields of type
// []File are sorted by file name.
type Plan struct {
	// Releases has one file of each bad release that the index has listed. Bad has all
	// files of these releases that the index has ever listed. An admin withdraws them.
	Releases []File
	Bad      []File

	Leaving   []File   // the files that the index must stop listing
	Returning []File   // the files that the index must list again
	Offers    []Change // one for each slot that the rollback concerns, even if its offer stays
	// Permitted are the files that the index may offer only with the admins' permission; see [History.Permission].
	Permitted []File
	// Fallbacks are the files of another architecture that machines get because none is
	// left for their own.
	Fallbacks []Fallback

	Reasons []Reason // why the target is not simply the version before the bad version
	// Mismatches lists the other packages of a target's release that machines will not get
	// in that release's version.
	Mismatches []CompanionMismatch
	// Lacking has rebuilt releases that another index of the repository rolls back to, but
	// of which this index knows no file. The caller should add their packages for this
	// index to [History].Unlisted, and call [Choose] again.
	Lacking []Release
	// Unrecorded are the slots for which a better target may have left the index before its
	// recorded history begins.
	Unrecorded []Slot

	after []Span // the files that the index lists afterwards
}

// Change holds the offer of a slot before and after a rollback or a publication. A nil file
// means no offer.
type Change struct {
	Slot

	Before, After *File
}

// Differs reports whether the offer changes.
func (c Change) Differs() bool {
	if c.Before == nil || c.After == nil {
		return c.Before != c.After
	}
	return c.Before.SHA256 != c.After.SHA256
}

// ChangesIndex reports whether clients must get a new index.
func (p *Plan) ChangesIndex() bool {
	return len(p.Leaving) > 0 || len(p.Returning) > 0 || slices.ContainsFunc(p.Offers, Change.Differs)
}

// plan derives the index's [Plan] from the final targets.
func (c *choice) plan() *Plan {
	// A listed file leaves if it is rolled back, or if machines would prefer it to their
	// target. In the second case it is not withdrawn, such as 1.1 when the user goes back
	// from 1.2 to 1.0.
	leaving := filter(c.Spans, func(s Span) bool { return s.IsListed() && (c.isRolledBack(s) || c.hidesTarget(s)) })
	var returning []Span
	for _, target := range c.targets {
		if target != nil && !target.IsListed() {
			returning = append(returning, *target)
		}
	}
	after := filter(c.Spans, func(s Span) bool { return s.IsListed() && !slices.Contains(leaving, s) })
	after = append(after, returning...)

	p := &Plan{
		Releases:   filesOf(c.bad),
		Bad:        filesOf(filter(slices.Concat(c.signed.Spans, c.Spans), func(s Span) bool { return c.isBad[s.SHA256] })),
		Leaving:    filesOf(leaving),
		Returning:  filesOf(returning),
		Offers:     c.compareOffers(slices.Concat(leaving, returning), after),
		Unrecorded: filter(sortedSlots(c.unrecorded), func(slot Slot) bool { return c.unrecorded[slot] }),
		Lacking:    c.lacking,
		after:      after,
	}
	p.Fallbacks = c.findFallbacks(p.Offers, after)
	p.Permitted = filesOf(slices.Concat(c.findPermitted(returning, after), c.findPermittedFallbacks(p.Fallbacks, after)))
	p.Reasons = c.findReasons(p.Offers)
	p.Mismatches = c.findMismatches(p.Offers, after)
	return p
}

// hidesTarget reports whether s has a higher version than the target of one of its slots,
// so that machines would choose s instead.
func (c *choice) hidesTarget(s Span) bool {
	return slices.ContainsFunc(c.slotsOf(s), func(slot Slot) bool {
		target := c.targets[slot]
		return target != nil && c.compare(s.File, target.File) > 0
	})
}

// compareOffers returns the current and the future offer of each slot that the rollback
// concerns. moved are the files that leave or return, and listedAfter are the files that
// the next index lists. The slots of all moved files are included, because an
// architecture-independent file can also reach machines that had no bad file.
func (c *choice) compareOffers(moved, listedAfter []Span) []Change {
	slots := map[Slot]bool{}
	for slot := range c.targets {
		slots[slot] = true
	}
	// Also include the other packages of the affected sources in two cases: with a [Host],
	// where the served files may differ from the last signed index, and if there are no
	// targets, so that the plan still shows what is offered.
	if c.Host != nil || len(c.targets) == 0 {
		moved = append(moved, filter(listedAfter, func(s Span) bool { return c.joint.concerns(s.File) })...)
	}
	for _, s := range moved {
		for _, slot := range c.slotsOf(s) {
			slots[slot] = true
		}
	}
	var changes []Change
	for _, slot := range sortedSlots(slots) {
		change := Change{Slot: slot}
		if before := c.servedIn(slot); before != nil {
			change.Before = &before.File
		}
		if next := c.highest(filter(listedAfter, func(s Span) bool { return c.fits(s, slot) })); next != nil {
			change.After = &next.File
		}
		changes = append(changes, change)
	}
	return changes
}

// filesOf returns the files of spans without duplicates, sorted by file name.
func filesOf(spans []Span) []File {
	var files []File
	for _, s := range spans {
		files = append(files, s.File)
	}
	slices.SortFunc(files, func(a, b File) int {
		return cmp.Or(cmp.Compare(a.FileName, b.FileName), compareDigests(a.SHA256, b.SHA256))
	})
	return slices.CompactFunc(files, func(a, b File) bool { return a.SHA256 == b.SHA256 })
}
