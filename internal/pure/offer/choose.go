package offer

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Choose plans a rollback: each machine is to be offered what it would be offered if the bad releases had
// never been published. Withdrawn files are passed over, and what the publisher has removed stays out.
//
// The plan follows from the history alone. So a rollback that was interrupted gets the rest of its plan, and
// a rollback that is finished gets a plan without changes.
//
// The error is a [*Refusal]. With [ErrNoEarlier], Choose also returns the plan, which only takes files out.
func (h *History) Choose(requests ...Request) (*Plan, error) {
	c := &choice{
		record:     newRecord(h),
		isBad:      map[attest.Digest]bool{},
		undone:     map[int64][]File{},
		targets:    map[Slot]*Span{},
		unrecorded: map[Slot]bool{},
	}
	if err := c.readRequests(requests); err != nil {
		return nil, err
	}
	c.findTargets()
	for _, wanted := range c.wanted {
		c.prefer(wanted)
	}
	return c.plan(), c.checkSomethingStays()
}

// choice is the state of one call of [History.Choose].
type choice struct {
	*record

	bad    []Span // one file of each bad release
	isBad  map[attest.Digest]bool
	wanted []Span // the files that the person has named

	// undone has the publications that the rollback takes back, each with the files that it brought.
	undone     map[int64][]File
	targets    map[Slot]*Span // the offers afterwards; nil for none
	unrecorded map[Slot]bool  // the slots whose target may be older than the history
}

func (c *choice) readRequests(requests []Request) error {
	for _, q := range filter(requests, func(q Request) bool { return q.File == nil }) {
		bad, err := c.findNamed(q)
		if err != nil {
			return err
		}
		c.addBad(bad)
	}
	named := slices.Clone(c.bad)
	for _, q := range filter(requests, func(q Request) bool { return q.File != nil }) {
		if err := c.checkWanted(q, requests); err != nil {
			return err
		}
		if err := c.addWanted(q, named); err != nil {
			return err
		}
	}
	for _, wanted := range c.wanted {
		if c.isBad[wanted.SHA256] {
			return &Refusal{Request: Request{Name: wanted.Name, File: &wanted.File}, Reason: ErrWithdrawn}
		}
	}
	return nil
}

func (c *choice) addBad(bad Span) {
	if c.isBad[bad.SHA256] {
		return
	}
	c.bad = append(c.bad, bad)
	for _, s := range c.releaseOf(bad.File) {
		c.isBad[s.SHA256] = true
	}
}

// addWanted takes in a file that is to return. The release that its machines get now is bad, unless the
// person has named the bad release of this source.
func (c *choice) addWanted(q Request, named []Span) error {
	wanted := c.place(*q.File)
	c.wanted = append(c.wanted, wanted)
	last := c.findLastOfferFor(wanted)
	if last == nil || c.compare(last.File, wanted.File) == 0 {
		return nil
	}
	bad := c.highest(filter(named, func(s Span) bool { return c.isSameSource(s.File, last.File) }))
	if bad == nil {
		c.addBad(*last)
		return nil
	}
	if !c.isBad[last.SHA256] && c.compare(last.File, bad.File) > 0 {
		return &Refusal{Request: q, Reason: ErrOvertaken, Other: last.File}
	}
	return nil
}

// isVoid reports whether the rollback treats a file as if it had never been published.
func (c *choice) isVoid(s Span) bool {
	return c.isBad[s.SHA256] || c.Withdrawn[s.SHA256] != NotWithdrawn
}

// isRolledBack reports whether the machines of a file need another offer. Besides the bad files, these are
// the withdrawn files of the same sources, because no index may go on listing them.
func (c *choice) isRolledBack(s Span) bool {
	if c.isBad[s.SHA256] {
		return true
	}
	isRelated := func(named Span) bool { return c.isSameSource(named.File, s.File) }
	return s.IsListed() && c.isVoid(s) && slices.ContainsFunc(slices.Concat(c.bad, c.wanted), isRelated)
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
	if target == nil || c.isVoid(s) || c.wasRemoved(s) {
		return false
	}
	isWanted := slices.ContainsFunc(c.wanted, func(w Span) bool { return w.SHA256 == target.SHA256 })
	return !isWanted && c.isBelowBad(*target, slot)
}

func (c *choice) setTarget(slot Slot, s Span) {
	c.targets[slot] = &s
	delete(c.unrecorded, slot)
}

// checkSomethingStays refuses a rollback that would merely take a source out of the index.
func (c *choice) checkSomethingStays() error {
	for _, bad := range c.bad {
		if !c.hasOfferAfter(bad) {
			return &Refusal{Request: Request{Name: bad.Name, Version: bad.Version}, Reason: ErrNoEarlier, Other: bad.File}
		}
	}
	return nil
}

func (c *choice) hasOfferAfter(bad Span) bool {
	isRelated := func(s Span) bool { return s.Name == bad.Name || c.isSameSource(s.File, bad.File) }
	for _, target := range c.targets {
		if target != nil && isRelated(*target) {
			return true
		}
	}
	return slices.ContainsFunc(c.Spans, func(s Span) bool { return s.IsListed() && !c.isVoid(s) && isRelated(s) })
}
