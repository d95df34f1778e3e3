package history

import (
	"slices"

	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// alignTargets adjusts a rollback so that the indexes of a repository offer the same
// release of each source, where that is safe and they can list its packages.
//
// It does so by changing targets. A target is the file that an index will offer in a [Slot]
// (one package on one architecture) after the rollback. The common release is that of a
// wanted file, which the user passed as the version to go back to. Without one, it is the
// highest release that any index has found in its own history to replace the bad (rolled
// back) release.
//
// j.choices has one [choice] for each index. In the methods of choice, "this index" is the
// receiver's.
func (j *jointChoice) alignTargets() {
	// A wanted file is for one index. Move the other indexes to its release.
	for _, wanted := range j.wanted {
		for _, c := range j.choices {
			if c != wanted.index {
				c.followWanted(wanted.File)
			}
		}
	}
	// For the remaining sources, if mayCatchUp allows it, let each index catch up with
	// every other index, so that the highest target wins. For example, if apt goes back to
	// 1.1 and the rpm index, which never listed 1.1, would go back to 1.0, both get 1.1.
	for _, bad := range j.bad {
		if len(j.ofSource(j.wanted, bad.File)) > 0 || !j.mayCatchUp(bad.File) {
			continue
		}
		for _, leader := range j.choices {
			for _, c := range j.choices {
				if c != leader {
					c.catchUp(leader, bad.File)
				}
			}
		}
	}
}

// followWanted sets this index's targets to the release of wanted, a file that the user
// passed for another index. It skips the slots for which the user passed a file too.
func (c *choice) followWanted(wanted File) {
	for _, s := range c.findFollowers(wanted) {
		for _, slot := range c.findOpenSlots(s) {
			hasWanted := slices.ContainsFunc(c.wanted, func(w Span) bool { return c.fits(w, slot) })
			if !hasWanted {
				c.follow(slot, s)
			}
		}
	}
}

// mayCatchUp reports whether rolling back the release of bad may raise one index to another
// index's target. A rollback of an old version, or of a version that was never served, must
// not publish anything else. So there must be an index that:
//
//   - serves the bad release now, or
//   - has no [Host] (the state of its server), and has a bad release as its last release of
//     the source.
func (j *jointChoice) mayCatchUp(bad File) bool {
	return slices.ContainsFunc(j.choices, func(c *choice) bool {
		// Without a host, the bad release may already have left the index, through a
		// removal or an interrupted rollback.
		last, _ := c.findLastRelease(bad.Source)
		return c.servesRelease(bad) || c.Host == nil && last != nil && c.isBad[last.SHA256]
	})
}

// catchUp sets this index's targets to the release that the index leader offers in place of
// bad. It changes only the slots where that is safe and gives a higher version than this
// index would otherwise offer.
func (c *choice) catchUp(leader *choice, bad File) {
	target := leader.findTargetOf(bad)
	if target == nil || c.isAtOrAbove(leader, *target) {
		return
	}
	for _, s := range c.findFollowers(target.File) {
		for _, slot := range c.findOpenSlots(s) {
			current := c.offerAfter(slot)
			isHigher := current == nil || c.compare(s.File, current.File) > 0
			// If s is not below the bad version and leader never listed the bad release, s
			// would become the last release of all indexes, and a repeated command would
			// roll it back too.
			isSafe := c.isBelowBad(s, slot) || leader.hasListedRelease(bad)
			if isHigher && isSafe {
				c.follow(slot, s)
			}
		}
	}
}

// isAtOrAbove reports whether this index will offer the release of target, or a higher
// release. It compares the two releases by their files in leader's history, because the
// indexes may have different version formats. It returns false if [choice.findTargetOf]
// finds no release that this index will offer, or if leader never listed that release.
func (c *choice) isAtOrAbove(leader *choice, target Span) bool {
	ownTarget := c.findTargetOf(target.File)
	return ownTarget != nil && slices.ContainsFunc(leader.releaseOf(ownTarget.File), func(s Span) bool {
		return leader.CompareSources(s.File, target.File) >= 0
	})
}

// findTargetOf returns a file of the highest release among the index's targets of f's
// source or, without such targets, among the files of that source that stay listed. It
// returns nil if there is none, or if the candidates are in several components, each of
// which could offer a different release.
func (c *choice) findTargetOf(f File) *Span {
	var offers []Span
	for _, slot := range sortedSlots(c.targets) {
		if target := c.targets[slot]; target != nil && c.isSameSource(target.File, f) {
			offers = append(offers, *target)
		}
	}
	// If the rollback sets no target for the source, the files that stay listed count.
	if len(offers) == 0 {
		offers = filter(c.Spans, func(s Span) bool { return s.IsListed() && !c.isBarred(s) && c.isSameSource(s.File, f) })
	}
	if len(offers) == 0 || !all(offers, func(s Span) bool { return s.Component == offers[0].Component }) {
		return nil
	}
	return new(slices.MaxFunc(offers, func(a, b Span) int { return c.CompareSources(a.File, b.File) }))
}

// findFollowers returns the followers of f, a file of another index: the files with which
// this index can offer the release of f. They come from the history and from
// [History].Unlisted. It leaves out barred (bad or withdrawn) files, and files that the
// publisher removed, unless the rollback undoes the removal.
//
// It returns nil if this index neither lists f's source nor has a barred file of it.
// Otherwise, if f belongs to a rebuilt release of which this index knows no file, it adds
// that release to c.lacking, for the plan to report.
func (c *choice) findFollowers(f File) []Span {
	if !slices.ContainsFunc(c.Spans, func(s Span) bool { return c.isSameSource(s.File, f) && (s.IsListed() || c.isBarred(s)) }) {
		return nil
	}
	// A file that left and returned has several spans. Keep only its last.
	files := filter(c.releaseOf(f), func(s Span) bool { return s == c.lastSpanOf(s) })
	for _, unlisted := range filter(c.Unlisted, func(other File) bool { return c.isSameRelease(f, other) }) {
		files = append(files, c.spanFor(unlisted))
	}
	if release, isRebuilt := c.Releases[f.SHA256]; isRebuilt && len(files) == 0 && !slices.Contains(c.lacking, release) {
		c.lacking = append(c.lacking, release)
	}
	return filter(files, func(s Span) bool { return !c.isBarred(s) && (!c.wasRemoved(s) || c.isDepartureUndone(s)) })
}

// findOpenSlots returns the slots in which the follower s may become the target. Following
// another index must not bring back a package that the publisher has discontinued, or add
// an architecture to a package that this index knows.
func (c *choice) findOpenSlots(s Span) []Slot {
	isNewPackage := len(c.byPackage[s.Name]) == 0
	return filter(c.slotsOf(s), func(slot Slot) bool {
		_, isAffected := c.targets[slot]
		hasEnded := c.findLastDiscontinuation(slot) != indexrecord.Unrecorded
		// The slot is open if the package is new to this index, if the slot has an offer
		// before or after the rollback, or if the rollback affects the slot and the
		// publisher has never discontinued it.
		return isNewPackage || c.offerIn(slot) != nil || c.offerAfter(slot) != nil || isAffected && !hasEnded
	})
}

// offerAfter returns the target of slot, or its current offer if the rollback does not
// affect the slot. It returns nil if the slot will be empty.
func (c *choice) offerAfter(slot Slot) *Span {
	if target, isAffected := c.targets[slot]; isAffected {
		return target
	}
	return c.offerIn(slot)
}

// follow makes s the target of slot. If that changes the offer, it records s in
// c.followers.
func (c *choice) follow(slot Slot, s Span) {
	if current := c.offerAfter(slot); current == nil || current.SHA256 != s.SHA256 {
		c.followers[s.SHA256] = true
	}
	c.setTarget(slot, s)
}
