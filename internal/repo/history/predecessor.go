package history

import (
	"slices"

	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// findPredecessor returns the target of a rollback for slot (one package on one
// architecture): the file that the slot would offer if the void files had never been
// published, or nil if it would be empty. A file is void if it is bad (being rolled back),
// withdrawn, or was never served.
//
// The search works on the [Span] values of the history, each a period during which the
// index listed a file. Entered and Left are the numbers of the signed indexes that added
// and dropped the file. A publication is the change that one signed index made to one
// source. A slot is discontinued when the publisher empties it on purpose.
//
// As side effects, it sets c.unrecorded[slot], and undoes the publications of the void
// files that it skips. To undo a publication means to note in c.undone that the files that
// it displaced may return.
//
// For example, suppose that an index keeps one version, and has listed 1.1, then the
// withdrawn 1.2, and then the bad 1.3. Both 1.3 and 1.2 are undone. No good version would
// have pushed out 1.1, so it is the result.
func (c *choice) findPredecessor(slot Slot) *Span {
	// Go through the void files from the highest version down. Undoing a publication may
	// bring back a better file, which then hides the lower void files.
	void := filter(c.spansIn(slot), c.isVoid)
	best := c.findBest(slot)
	reachesBeforeRecord := false
	for _, s := range void {
		isHidden := best != nil && c.compare(s.File, best.File) <= 0
		// Leave a publication alone if its file is no higher than the best file and is not
		// itself rolled back, or if the file had left by the time the slot was last
		// discontinued.
		if isHidden && !c.isRolledBack(s) || s.End() <= c.findLastDiscontinuation(slot) {
			continue
		}
		c.undoArrival(s)
		best = c.findBest(slot)
		reachesBeforeRecord = reachesBeforeRecord || s.Entered == indexrecord.Unrecorded
	}
	if best != nil && best.Left < 0 {
		// A negative Left means that the file left before the recorded history begins. It
		// is then unknown when its successor entered the index, so only the file's own
		// departure identifies the publication to undo.
		c.undo(best.Left, best.File)
	}
	c.unrecorded[slot] = reachesBeforeRecord && c.mayHaveOlderRival(best, slot)
	return best
}

// findBest returns the highest file that slot would list, given the publications undone so
// far, or nil. It ignores the files that had left when the slot was last discontinued.
func (c *choice) findBest(slot Slot) *Span {
	discontinuedAt := c.findLastDiscontinuation(slot)
	for _, s := range c.spansIn(slot) {
		// A file that left and returned has several spans, and only its last span counts.
		if s.End() > discontinuedAt && s == c.lastSpanOf(s) && c.wouldBeListed(s, slot) {
			return &s
		}
	}
	return nil
}

// findLastDiscontinuation returns the number of the last index in which the publisher
// emptied slot on purpose, or [indexrecord.Unrecorded] if there is none. A file that had
// left by then does not return.
func (c *choice) findLastDiscontinuation(slot Slot) int64 {
	for _, index := range slices.Backward(c.slot(slot).emptied) {
		if c.wasDiscontinued(*c.lastOfferBefore(slot, index)) {
			return index
		}
	}
	return indexrecord.Unrecorded
}

// undoArrival undoes the publication with which s entered the index.
//
// If an earlier rollback brought s back, it instead looks at the void files that the
// earlier rollback took out. It undoes their original publications, because these may have
// displaced older versions too. For example, in the history 1.0, 1.1, the withdrawn 1.2,
// and 1.1 again, undoing the second arrival of 1.1 undoes the publication of 1.2.
func (c *choice) undoArrival(s Span) {
	if !c.cameByRollback(s) {
		c.undo(s.Entered, s.File)
		return
	}
	for _, void := range filter(c.Spans, c.isVoid) {
		if void.Left == s.Entered && c.isSameSource(s.File, void.File) {
			c.undo(c.firstListed[void.SHA256], void.File)
		}
	}
}

// cameByRollback reports whether s begins with a rollback: its file had been listed before,
// and returned in an index that took out a higher version of the same source.
func (c *choice) cameByRollback(s Span) bool {
	return s.Entered != c.firstListed[s.SHA256] && slices.ContainsFunc(c.Spans, func(other Span) bool {
		return other.Left == s.Entered && c.isSameSource(s.File, other.File) && c.compare(other.File, s.File) > 0
	})
}

// wouldBeListed reports whether the index would list s in slot today if the void files had
// never been published.
func (c *choice) wouldBeListed(s Span, slot Slot) bool {
	switch {
	case c.isVoid(s):
		return false
	case s.IsListed():
		return true
	// s has left. It stays out if it is not below the bad version, or if an earlier
	// rollback went below it.
	case !c.isBelowBad(s, slot) || c.wasPassedOver(s, slot):
		return false
	// The publisher removed s, and not as part of a publication that is undone.
	case c.wasRemoved(s) && !c.isDepartureUndone(s):
		return false
	}
	return !c.wouldBePushedOut(s, slot)
}

// wouldBePushedOut reports whether the good versions alone would have pushed s out of slot,
// when it left or later. An index keeps a limited number of versions, so higher versions
// push out lower ones. A version is good if it is not void and, if it has left, no earlier
// rollback went below it. For example, if the index keeps two versions, the good 1.1 and
// the bad 1.2 pushed out 1.0, but 1.1 alone would not have.
//
// The record has the number of kept versions only for the indexes in which some file left,
// so only these indexes are checked.
func (c *choice) wouldBePushedOut(s Span, slot Slot) bool {
	isGood := func(newer Span) bool { return !c.isVoid(newer) && (newer.IsListed() || !c.wasPassedOver(newer, slot)) }
	return slices.ContainsFunc(c.spansIn(slot), func(other Span) bool {
		// Test s as if it had left together with other.
		leavingThen := Span{File: s.File, Left: other.Left, Keep: other.Keep}
		return !other.IsListed() && other.Left >= s.Left && c.wasPushedOut(leavingThen, slot, isGood)
	})
}

// wasPassedOver reports whether slot went back to a version lower than s when s left the
// index, or later. s must not be listed now.
func (c *choice) wasPassedOver(s Span, slot Slot) bool {
	return slices.ContainsFunc(c.spansIn(slot), func(other Span) bool {
		return other.Entered >= s.Left && c.compare(c.highest(c.listedIn(slot, other.Entered)).File, s.File) < 0
	})
}

// isBelowBad reports whether s is lower than the highest version that is rolled back in
// slot. It returns true if nothing is rolled back there.
func (c *choice) isBelowBad(s Span, slot Slot) bool {
	bad := c.highest(filter(c.spansIn(slot), c.isRolledBack))
	return bad == nil || c.compare(s.File, bad.File) < 0
}

// wasDiscontinued reports whether the publisher removed s, the last offer of a slot, in
// order to discontinue the package or the architecture.
func (c *choice) wasDiscontinued(s Span) bool {
	// The removal does not count if the rollback undoes it, if s was never served, or if
	// the host still has the file.
	if c.isDepartureUndone(s) || c.isUnserved[s.SHA256] || c.Host.holds(s.File) {
		return false
	}
	if !c.isVoid(s) {
		return true
	}
	// A void release that was removed as a whole, with no new release in its place, was
	// merely taken out in a hurry. So the removal of a void file counts only if another
	// file of its release stayed, or if the same index added a new file of its source.
	return slices.ContainsFunc(c.Spans, func(other Span) bool {
		hasStayed := other.IsListedIn(s.Left) && c.isSameRelease(s.File, other.File)
		hasCome := c.firstListed[other.SHA256] == s.Left && c.isSameSource(s.File, other.File)
		return hasStayed || hasCome
	})
}

// undo records that the rollback undoes the changes that the signed index with the given
// number made to f's source.
func (c *choice) undo(index int64, f File) {
	if !slices.Contains(c.undone[index], f) {
		c.undone[index] = append(c.undone[index], f)
	}
}

// isDepartureUndone reports whether s left the index in a publication of its source that
// the rollback undoes. For example, a library leaves the index when a bad release renames
// it.
func (c *choice) isDepartureUndone(s Span) bool {
	return slices.ContainsFunc(c.undone[s.Left], func(f File) bool { return c.isSameSource(f, s.File) })
}

// mayHaveOlderRival reports whether a better target for slot than best, which may be nil,
// may have left the index before the history begins.
//
// Lower versions normally leave first, so nothing better than best can have left earlier.
// The exception is an architecture-independent file, which stays listed for other machines
// while higher versions for the slot's architecture come and go.
func (c *choice) mayHaveOlderRival(best *Span, slot Slot) bool {
	if best == nil {
		return true
	}
	// best was listed when the history began: it entered earlier, and either left later or
	// is still listed (Left is zero).
	wasListedAtFirst := best.Entered == indexrecord.Unrecorded && best.Left >= 0
	// best fits slot, so the second condition means that best is architecture-independent,
	// while slot is for one architecture.
	return wasListedAtFirst && !c.Format.ServesAllOf(slot.Architecture, best.Architecture)
}
