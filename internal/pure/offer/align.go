package offer

import (
	"slices"

	"github.com/reprosign/reprosign/internal/pure/indexrecord"
)

// alignTargets makes all indexes end on one release of each source. That is the release of a wanted file, or
// else the highest release that any index has found in its own history.
func (j *jointChoice) alignTargets() {
	for _, wanted := range j.wanted {
		for _, c := range j.choices {
			if c != wanted.index {
				c.followWanted(wanted.File)
			}
		}
	}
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

// followWanted goes to the release of a file that the person has named for another index.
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

// mayCatchUp reports whether the rollback of a bad release may take an index up to another index's target.
// A rollback of an old version, or of a version that nobody was served, must not publish anything else.
func (j *jointChoice) mayCatchUp(bad File) bool {
	return slices.ContainsFunc(j.choices, func(c *choice) bool {
		// Without a host, the bad release may have left already, by a removal or by a run that died.
		last, _ := c.findLastRelease(bad.Source)
		return c.servesRelease(bad) || c.Host == nil && last != nil && c.isBad[last.SHA256]
	})
}

// catchUp goes to the release that leader offers without the bad release, wherever that is a higher version.
func (c *choice) catchUp(leader *choice, bad File) {
	target := leader.findTargetOf(bad)
	if target == nil || c.isAtOrAbove(leader, *target) {
		return
	}
	for _, s := range c.findFollowers(target.File) {
		for _, slot := range c.findOpenSlots(s) {
			own := c.offerAfter(slot)
			isHigher := own == nil || c.compare(s.File, own.File) > 0
			// Otherwise s would become the last release of all indexes, and a repeated command would take it back.
			isSafe := c.isBelowBad(s, slot) || leader.hasListedRelease(bad)
			if isHigher && isSafe {
				c.follow(slot, s)
			}
		}
	}
}

// isAtOrAbove reports whether the history of leader shows that this index ends on the release of target, or
// on a higher release.
func (c *choice) isAtOrAbove(leader *choice, target Span) bool {
	own := c.findTargetOf(target.File)
	return own != nil && slices.ContainsFunc(leader.releaseOf(own.File), func(s Span) bool {
		return leader.CompareSources(s.File, target.File) >= 0
	})
}

// findTargetOf returns a file of the highest release that the index offers afterwards for the source of f. It
// returns nil if there is none, or if several components could each have their own.
func (c *choice) findTargetOf(f File) *Span {
	var offers []Span
	for _, slot := range sortedSlots(c.targets) {
		if target := c.targets[slot]; target != nil && c.isSameSource(target.File, f) {
			offers = append(offers, *target)
		}
	}
	if len(offers) == 0 {
		offers = filter(c.Spans, func(s Span) bool { return s.IsListed() && !c.isBarred(s) && c.isSameSource(s.File, f) })
	}
	if len(offers) == 0 || !all(offers, func(s Span) bool { return s.Component == offers[0].Component }) {
		return nil
	}
	return new(slices.MaxFunc(offers, func(a, b Span) int { return c.CompareSources(a.File, b.File) }))
}

// findFollowers returns the files with which this index can offer the release of f, which is a file of another
// index. If the index offers that source and the history has no file of the release, it notes that in c.lacking.
func (c *choice) findFollowers(f File) []Span {
	if !slices.ContainsFunc(c.Spans, func(s Span) bool { return c.isSameSource(s.File, f) && (s.IsListed() || c.isBarred(s)) }) {
		return nil
	}
	files := filter(c.releaseOf(f), func(s Span) bool { return s == c.lastSpanOf(s) })
	for _, unlisted := range filter(c.Unlisted, func(other File) bool { return c.isSameRelease(f, other) }) {
		files = append(files, c.place(unlisted))
	}
	if release, isRebuilt := c.Releases[f.SHA256]; isRebuilt && len(files) == 0 && !slices.Contains(c.lacking, release) {
		c.lacking = append(c.lacking, release)
	}
	return filter(files, func(s Span) bool { return !c.isBarred(s) && (!c.wasRemoved(s) || c.isDepartureUndone(s)) })
}

// findOpenSlots returns the slots that a follower may take. It brings back no package that the publisher has
// discontinued, and adds no architecture.
func (c *choice) findOpenSlots(s Span) []Slot {
	isNewPackage := len(c.byPackage[s.Name]) == 0
	return filter(c.slotsOf(s), func(slot Slot) bool {
		_, isRolledBack := c.targets[slot]
		hasEnded := c.findLastEnd(slot) != indexrecord.Unrecorded
		return isNewPackage || c.offerIn(slot) != nil || c.offerAfter(slot) != nil || isRolledBack && !hasEnded
	})
}

// offerAfter returns the target of a slot, or its present offer if the rollback leaves the slot alone.
func (c *choice) offerAfter(slot Slot) *Span {
	if target, isRolledBack := c.targets[slot]; isRolledBack {
		return target
	}
	return c.offerIn(slot)
}

func (c *choice) follow(slot Slot, s Span) {
	if own := c.offerAfter(slot); own == nil || own.SHA256 != s.SHA256 {
		c.followers[s.SHA256] = true
	}
	c.setTarget(slot, s)
}
