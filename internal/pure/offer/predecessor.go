package offer

import (
	"slices"

	"github.com/reprosign/reprosign/internal/pure/indexrecord"
)

// findPredecessor returns what a slot would offer without the void files, or nil if it would be empty. It
// undoes the publications of the files that the machines pass over on their way to this offer.
func (c *choice) findPredecessor(slot Slot) *Span {
	// The newest file comes first, because its undoing may bring back a file that hides the older files.
	void := filter(c.spansIn(slot), c.isVoid)
	slices.SortFunc(void, func(a, b Span) int { return c.compare(b.File, a.File) })
	best := c.findBest(slot)
	reachesBeforeRecord := false
	for _, s := range void {
		isHidden := best != nil && c.compare(s.File, best.File) <= 0
		if isHidden && !c.isRolledBack(s) || s.End() <= c.findLastDiscontinuation(slot) {
			continue
		}
		c.undoArrival(s)
		best = c.findBest(slot)
		reachesBeforeRecord = reachesBeforeRecord || s.Entered == indexrecord.Unrecorded
	}
	if best != nil && best.Left < 0 {
		c.undo(best.Left, best.File) // Before the record, only this departure tells when the successor came.
	}
	c.unrecorded[slot] = reachesBeforeRecord && c.mayHaveOlderRival(best, slot)
	return best
}

// findBest returns the offer of a slot without the publications that are undone so far, or nil.
func (c *choice) findBest(slot Slot) *Span {
	ended := c.findLastDiscontinuation(slot)
	newestFirst := c.spansIn(slot)
	slices.SortFunc(newestFirst, func(a, b Span) int { return c.compareSpans(b, a) })
	for _, s := range newestFirst {
		if s.End() > ended && s == c.lastSpanOf(s) && c.wouldBeListed(s, slot) {
			return &s
		}
	}
	return nil
}

// findLastDiscontinuation returns the last index with which the publisher has discontinued a slot, or [indexrecord.Unrecorded].
// No file returns that had left by then.
func (c *choice) findLastDiscontinuation(slot Slot) int64 {
	var last int64 = indexrecord.Unrecorded
	for _, s := range c.spansIn(slot) {
		hasLeftEmpty := !s.IsListed() && len(c.listedIn(slot, s.Left)) == 0
		if hasLeftEmpty && c.wasDiscontinued(*c.lastOfferBefore(slot, s.Left)) {
			last = max(last, s.Left)
		}
	}
	return last
}

// undoArrival undoes the publication of a file. If a rollback has brought the file back, the void
// publication that had taken it out stays undone, because it may have taken out older versions too.
func (c *choice) undoArrival(s Span) {
	if !c.cameByRollback(s) {
		c.undo(s.Entered, s.File)
		return
	}
	for _, bad := range filter(c.Spans, c.isVoid) {
		if bad.Left == s.Entered && c.isSameSource(s.File, bad.File) {
			c.undo(c.firstListed[bad.SHA256], bad.File)
		}
	}
}

// cameByRollback reports whether a file returned with an index that took out higher versions of its source.
func (c *choice) cameByRollback(s Span) bool {
	return s.Entered != c.firstListed[s.SHA256] && slices.ContainsFunc(c.Spans, func(other Span) bool {
		return other.Left == s.Entered && c.isSameSource(s.File, other.File) && c.compare(other.File, s.File) > 0
	})
}

// wouldBeListed reports whether the index would still list a file if it had never had the void files.
func (c *choice) wouldBeListed(s Span, slot Slot) bool {
	switch {
	case c.isVoid(s):
		return false
	case s.IsListed():
		return true
	case !c.isBelowBad(s, slot) || c.wasPassedOver(s, slot):
		return false
	case c.wasRemoved(s) && !c.isDepartureUndone(s):
		return false
	}
	return !c.wouldBePushedOut(s, slot)
}

// wouldBePushedOut reports whether good versions alone would have pushed a file out, when it left or later.
// The record has the number of kept versions only for the indexes with which some file has left.
func (c *choice) wouldBePushedOut(s Span, slot Slot) bool {
	isGood := func(newer Span) bool { return !c.isVoid(newer) && (newer.IsListed() || !c.wasPassedOver(newer, slot)) }
	return slices.ContainsFunc(c.spansIn(slot), func(other Span) bool {
		leavingThen := Span{File: s.File, Left: other.Left, Keep: other.Keep}
		return !other.IsListed() && other.Left >= s.Left && c.wasPushedOut(leavingThen, slot, isGood)
	})
}

// wasPassedOver reports whether a slot has gone back to a lower version since a file has left.
func (c *choice) wasPassedOver(s Span, slot Slot) bool {
	return slices.ContainsFunc(c.spansIn(slot), func(other Span) bool {
		return other.Entered >= s.Left && c.compare(c.highest(c.listedIn(slot, other.Entered)).File, s.File) < 0
	})
}

// isBelowBad reports whether a file is lower than a version that is rolled back in its slot, if there is any.
func (c *choice) isBelowBad(s Span, slot Slot) bool {
	bad := c.highest(filter(c.spansIn(slot), c.isRolledBack))
	return bad == nil || c.compare(s.File, bad.File) < 0
}

// wasDiscontinued reports whether the publisher has removed the last file of a slot because the package or
// the architecture has ended. A void release that was removed as a whole, and for no new release, was merely
// taken out in a hurry.
func (c *choice) wasDiscontinued(s Span) bool {
	if c.isDepartureUndone(s) || c.isUnserved[s.SHA256] || c.Host.holds(s.File) {
		return false
	}
	if !c.isVoid(s) {
		return true
	}
	return slices.ContainsFunc(c.Spans, func(other Span) bool {
		hasStayed := other.IsListedIn(s.Left) && c.isSameRelease(s.File, other.File)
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
	wasListedAtFirst := best.Entered == indexrecord.Unrecorded && best.Left >= 0
	return wasListedAtFirst && !c.Format.ServesAllOf(slot.Architecture, best.Architecture)
}
