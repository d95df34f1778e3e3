package offer

import (
	"math"
	"slices"
)

// findPredecessor returns what a slot would offer without the void files, or nil if it would be empty.
//
// It goes back through the indexes that have brought files into the slot, until it is before all void
// files that it has met. Of the files that would still be listed, machines choose the highest.
func (c *choice) findPredecessor(slot Slot) *Span {
	var candidates []Span
	var firstVoid int64 = math.MaxInt64
	for _, index := range slices.Backward(c.findArrivals(slot)) {
		for _, s := range c.listedIn(slot, index) {
			s = c.lastSpanOf(s)
			if c.wouldBeListed(s, slot) {
				candidates = append(candidates, s)
			}
			if c.isVoid(s) && !c.wasDiscontinued(s, slot) {
				firstVoid = min(firstVoid, c.firstListed[s.SHA256])
				c.undo(c.firstListed[s.SHA256], s.File)
			}
		}
		if index < firstVoid {
			break
		}
	}
	best := c.highest(candidates)
	if best != nil && best.Left < 0 {
		c.undo(best.Left, best.File) // Before the record, only this departure tells when the successor came.
	}
	c.unrecorded[slot] = firstVoid == Unrecorded && c.mayHaveOlderRival(best, slot)
	return best
}

// findArrivals returns the indexes that have brought files into a slot, the earliest first.
func (c *choice) findArrivals(slot Slot) []int64 {
	var indexes []int64
	for _, s := range c.spansIn(slot) {
		indexes = append(indexes, s.Entered)
	}
	slices.Sort(indexes)
	return slices.Compact(indexes)
}

// wouldBeListed reports whether the index would still list a file if it had never had the void files.
func (c *choice) wouldBeListed(s Span, slot Slot) bool {
	switch {
	case c.isVoid(s):
		return false
	case s.IsListed():
		return true
	case !c.isBelowBad(s, slot):
		return false
	case c.wasRemoved(s, slot):
		return c.isDepartureUndone(s)
	}
	return !c.wasPushedOut(s, slot, func(newer Span) bool { return !c.isVoid(newer) })
}

// isBelowBad reports whether a file is lower than a version that is rolled back in its slot, if there is any.
func (c *choice) isBelowBad(s Span, slot Slot) bool {
	bad := c.highest(filter(c.spansIn(slot), c.isRolledBack))
	return bad == nil || c.compare(s.File, bad.File) < 0
}

// wasDiscontinued reports whether the publisher has removed a void file because the package or the
// architecture has ended. No earlier version may then take its place. A release that was removed as a
// whole, and for no new release, was merely taken out in a hurry.
func (c *choice) wasDiscontinued(s Span, slot Slot) bool {
	if !c.wasRemoved(s, slot) || c.isDepartureUndone(s) {
		return false
	}
	if slices.ContainsFunc(c.spansIn(slot), func(other Span) bool { return other.Entered == s.Left }) {
		return false // An earlier rollback has replaced it.
	}
	return slices.ContainsFunc(c.Spans, func(other Span) bool {
		hasStayed := other.isListedIn(s.Left) && c.isSameRelease(s.File, other.File)
		hasCome := c.firstListed[other.SHA256] == s.Left && c.isSameSource(s.File, other.File)
		return hasStayed || hasCome
	})
}

// undo notes that the rollback takes back what an index has done to the source of a file.
func (c *choice) undo(index int64, f File) {
	if !slices.Contains(c.undone[index], f) {
		c.undone[index] = append(c.undone[index], f)
	}
}

// isDepartureUndone reports whether a file left with the publication of a void release of its source, as a
// library does when a release renames it.
func (c *choice) isDepartureUndone(s Span) bool {
	return slices.ContainsFunc(c.undone[s.Left], func(f File) bool { return c.isSameSource(f, s.File) })
}

// mayHaveOlderRival reports whether a better file than best, which may be nil, can have left before the
// history begins. Versions leave in their order, but a file for all architectures stays for other machines.
func (c *choice) mayHaveOlderRival(best *Span, slot Slot) bool {
	if best == nil {
		return true
	}
	wasListedAtFirst := best.Entered == Unrecorded && best.Left >= 0
	return wasListedAtFirst && !c.Format.ServesAllOf(slot.Architecture, best.Architecture)
}
