package offer

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Choose plans one rollback for the indexes of a repository, and returns a plan for each history. Each machine
// is to be offered what it would be offered if the bad releases had never been published. Withdrawn files are
// passed over, and what the publisher has removed stays out. The same releases are bad in all indexes, and
// all indexes end on the same release if they can list its packages.
//
// The plans follow from the histories alone. So a rollback that was interrupted gets the rest of its plans,
// and a rollback that is finished gets plans without changes.
//
// The error is a [*Refusal]. With [ErrNoEarlier], Choose also returns the plans, which only take files out.
func Choose(histories []*History, requests ...Request) ([]*Plan, error) {
	j := newJointChoice(histories)
	if err := j.findBad(requests); err != nil {
		return nil, err
	}
	for _, c := range j.choices {
		c.findTargets()
		for _, wanted := range c.wanted {
			c.prefer(wanted)
		}
	}
	j.alignTargets()
	var plans []*Plan
	for _, c := range j.choices {
		plans = append(plans, c.plan())
	}
	return plans, j.checkSomethingStays()
}

// Choose is like the function [Choose], for a repository with one index.
func (h *History) Choose(requests ...Request) (*Plan, error) {
	plans, err := Choose([]*History{h}, requests...)
	if plans == nil {
		return nil, err
	}
	return plans[0], err
}

// jointChoice is the state of one call of [Choose].
type jointChoice struct {
	choices []*choice // in the order of the histories
	// releases knows the releases of all indexes. Use it to compare the origin of files, never their versions.
	releases *History

	bad    []indexFile // one file of each bad release
	wanted []indexFile // the files that the person has named
}

// indexFile is a file together with the index that it is for.
type indexFile struct {
	File

	index *choice
}

func newJointChoice(histories []*History) *jointChoice {
	j := &jointChoice{releases: &History{Releases: map[attest.Digest]Release{}, Decided: map[Release]int64{}}}
	for _, h := range histories {
		maps.Copy(j.releases.Releases, h.Releases)
		maps.Copy(j.releases.Decided, h.Decided)
	}
	for position, h := range histories {
		own := *h
		own.Releases = j.releases.Releases
		j.choices = append(j.choices, newChoice(j, position, &own))
	}
	return j
}

// concerns reports whether f belongs to the source of a bad release or of a wanted file.
func (j *jointChoice) concerns(f File) bool {
	return len(j.ofSource(j.bad, f)) > 0 || len(j.ofSource(j.wanted, f)) > 0
}

// ofSource returns the files that have the same source as f.
func (j *jointChoice) ofSource(files []indexFile, f File) []indexFile {
	return filter(files, func(other indexFile) bool { return j.releases.isSameSource(other.File, f) })
}

// checkSomethingStays refuses a rollback that would merely take a source out of the repository.
func (j *jointChoice) checkSomethingStays() error {
	for _, bad := range j.bad {
		hasOffer := func(c *choice) bool { return c.hasOfferAfter(bad.File) }
		// A version that only a thief has listed must be withdrawn even if the host has no other version.
		isOffHost := func(c *choice) bool { return c.Host != nil && !c.servesRelease(bad.File) }
		if !slices.ContainsFunc(j.choices, hasOffer) && !all(j.choices, isOffHost) {
			return bad.index.refuse(Request{Name: bad.Name, Version: bad.Version}, ErrNoEarlier, bad.File)
		}
	}
	return nil
}

// choice is the part of a [jointChoice] that is about one index.
type choice struct {
	// record is the history that the next index continues. It differs from signed only if there is a [Host].
	*record

	signed   *record // what the signer has signed, and compares the next index with
	joint    *jointChoice
	position int // among the histories

	isServed   map[attest.Digest]bool
	isUnserved map[attest.Digest]bool // see [record.findUnserved]

	bad    []Span // one file of each bad release that this index has listed
	isBad  map[attest.Digest]bool
	wanted []Span // the files for this index that the person has named

	// undone has the publications that the rollback takes back, each with the files that it brought.
	undone     map[int64][]File
	targets    map[Slot]*Span // the offers afterwards; nil for none
	unrecorded map[Slot]bool  // the slots whose target may be older than the history

	followers map[attest.Digest]bool // the targets that another index has chosen
	lacking   []Release
}

func newChoice(j *jointChoice, position int, h *History) *choice {
	signed := newRecord(h)
	continued := signed.continuedOnHost()
	return &choice{
		record:     continued,
		signed:     signed,
		joint:      j,
		position:   position,
		isServed:   signed.findServed(),
		isUnserved: continued.findUnserved(),
		isBad:      map[attest.Digest]bool{},
		undone:     map[int64][]File{},
		targets:    map[Slot]*Span{},
		unrecorded: map[Slot]bool{},
		followers:  map[attest.Digest]bool{},
	}
}

// isBarred reports whether no index may list a file after the rollback.
func (c *choice) isBarred(s Span) bool {
	return c.isBad[s.SHA256] || c.Withdrawn[s.SHA256] != NotWithdrawn
}

// isVoid reports whether the rollback treats a file as if it had never been published.
func (c *choice) isVoid(s Span) bool { return c.isBarred(s) || c.isUnserved[s.SHA256] }

// isRolledBack reports whether the machines of a file need another offer. Besides the bad files, these are
// the withdrawn files of the same sources, because no index may go on listing them.
func (c *choice) isRolledBack(s Span) bool {
	return c.isBad[s.SHA256] || s.IsListed() && c.isBarred(s) && c.joint.concerns(s.File)
}

// findTargets finds the offers without the void files. Each round can find further publications to undo,
// and with them further slots, as when two releases in a row have renamed a library.
func (c *choice) findTargets() {
	for _, s := range filter(c.Spans, c.isRolledBack) {
		c.undoArrival(s)
	}
	for known := -1; known < c.countUndone(); {
		known = c.countUndone()
		for _, s := range c.Spans {
			if !c.isRolledBack(s) && !c.isDepartureUndone(s) {
				continue
			}
			for _, slot := range c.slotsOf(s) {
				c.targets[slot] = c.findPredecessor(slot)
			}
		}
	}
}

func (c *choice) countUndone() (files int) {
	for _, brought := range c.undone {
		files += len(brought)
	}
	return files
}

// prefer makes a file that the person has named the offer. The files that were built with it take the
// other slots of the rollback, so that a machine gets the packages of one release.
func (c *choice) prefer(wanted Span) {
	for _, s := range c.releaseOf(wanted.File) {
		s = c.lastSpanOf(s)
		for _, slot := range c.slotsOf(s) {
			if c.mayFollow(s, slot) {
				c.setTarget(slot, s)
			}
		}
	}
	for _, slot := range c.slotsOf(wanted) {
		c.setTarget(slot, wanted)
	}
}

// mayFollow reports whether a file can take a slot because a file of the same release is wanted. It cannot
// if the machines of that slot are ahead of the bad release, or have never had the bad release.
func (c *choice) mayFollow(s Span, slot Slot) bool {
	target := c.targets[slot]
	if target == nil || c.isBarred(s) || c.wasRemoved(s) {
		return false
	}
	isWanted := slices.ContainsFunc(c.wanted, func(w Span) bool { return w.SHA256 == target.SHA256 })
	return !isWanted && c.isBelowBad(*target, slot)
}

func (c *choice) setTarget(slot Slot, s Span) {
	c.targets[slot] = &s
	delete(c.unrecorded, slot)
}

func (c *choice) hasOfferAfter(bad File) bool {
	isRelated := func(s Span) bool { return s.Name == bad.Name || c.isSameSource(s.File, bad) }
	for _, target := range c.targets {
		if target != nil && isRelated(*target) {
			return true
		}
	}
	return slices.ContainsFunc(c.Spans, func(s Span) bool { return s.IsListed() && !c.isVoid(s) && isRelated(s) })
}
