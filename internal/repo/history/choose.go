package history

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Choose plans one rollback for the indexes of a repository, and returns a plan for each
// history, in the same order. The requests name bad releases, which are to be withdrawn, or
// wanted files, which are the versions to go back to.
//
// The goal is to offer each machine what it would be offered if the bad releases had never
// been published, and to end on the same release in all indexes. Withdrawn files are
// skipped. For each affected [Slot] (one package on one architecture), Choose picks a
// target: the file that the index offers there after the rollback.
//
// The plans depend only on the histories and the requests. So after an interrupted
// rollback, the plans contain the remaining work.
//
// The error is a [*Refusal]. With [ErrNoEarlier], Choose also returns the plans, which then
// take out a bad release without a replacement.
func Choose(histories []*History, requests ...Request) ([]*Plan, error) {
	j := newJointChoice(histories)
	// Step 1: determine the bad releases and the wanted files.
	if err := j.findBad(requests); err != nil {
		return nil, err
	}
	// Step 2: find each index's targets in its own history. Wanted files override them.
	for _, c := range j.choices {
		c.findTargets()
		for _, wanted := range c.wanted {
			c.prefer(wanted)
		}
	}
	// Step 3: bring the indexes to the same release.
	j.alignTargets()
	// Step 4: derive the files that leave and return, and the permissions that this needs.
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
	// releases has only the Releases and Decided of all histories, merged. Use it to find
	// out whether files share a source or a release. It has no format, so it cannot compare
	// versions.
	releases *History

	bad    []indexFile // one file of each bad release
	wanted []indexFile // the files that the user passed as targets
}

// indexFile is a file together with the index to which it belongs.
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
		// Let each index know the releases of all indexes, so that it can tell which of its
		// files belong to the release of another index's file.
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

// checkSomethingStays returns a refusal with [ErrNoEarlier] if no index would offer
// anything in place of a bad release, so that the rollback would merely remove the source
// from the repository. It makes an exception for a release that is known not to be served.
func (j *jointChoice) checkSomethingStays() error {
	for _, bad := range j.bad {
		hasOffer := func(c *choice) bool { return c.hasOfferAfter(bad.File) }
		// Exception: every index has a host (server of the repository), and none serves the
		// bad release. A version that was only listed with a stolen publisher key must be
		// withdrawn even if the host has no other version.
		isOffHost := func(c *choice) bool { return c.Host != nil && !c.servesRelease(bad.File) }
		if !slices.ContainsFunc(j.choices, hasOffer) && !all(j.choices, isOffHost) {
			return bad.index.refuse(Request{Name: bad.Name, Version: bad.Version}, ErrNoEarlier, bad.File)
		}
	}
	return nil
}

// choice is the state of a [jointChoice] for one index.
type choice struct {
	// record is the history on which the next index builds. It is the same as signed,
	// unless a [Host] describes what the repository's server really serves; see
	// [record.continuedOnHost].
	*record

	signed   *record // the history as signed; the signer compares the next index with it
	joint    *jointChoice
	position int // position in the histories passed to [Choose]

	// isServed has the files that clients get now. isUnserved has the files that have left
	// the index and were apparently never served.
	isServed   map[attest.Digest]bool
	isUnserved map[attest.Digest]bool // see [record.findUnserved]

	bad []Span // one file of each bad release that this index has listed
	// isBad has all files of the bad releases.
	isBad  map[attest.Digest]bool
	wanted []Span // the files that the user passed as targets for this index

	// undone records the publications that the rollback undoes. A publication is the change
	// that one signed index made to one source. The key is the number of that signed index,
	// and each file in the value stands for its source. The files that left in an undone
	// publication may return; see [choice.isDepartureUndone].
	undone     map[int64][]File
	targets    map[Slot]*Span // the new offer of each affected slot; nil means that the slot becomes empty
	unrecorded map[Slot]bool  // true if the slot's proper target may predate the history

	followers map[attest.Digest]bool // the targets that were chosen to match another index
	// lacking has the releases that another index goes back to, but of which this index
	// knows no file.
	lacking []Release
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

// isBarred reports whether s is bad or withdrawn, so that no index may list it after the
// rollback.
func (c *choice) isBarred(s Span) bool {
	return c.isBad[s.SHA256] || c.Withdrawn[s.SHA256] != NotWithdrawn
}

// isVoid reports whether the rollback treats s as if it had never been published, because
// it is barred or was never served.
func (c *choice) isVoid(s Span) bool { return c.isBarred(s) || c.isUnserved[s.SHA256] }

// isRolledBack reports whether the slots of s need a new offer. This is true for the bad
// files, and for listed withdrawn files of the sources that the rollback concerns, because
// no index may go on listing them.
func (c *choice) isRolledBack(s Span) bool {
	return c.isBad[s.SHA256] || s.IsListed() && c.isBarred(s) && c.joint.concerns(s.File)
}

// findTargets fills c.targets with the offers that the affected slots would have without
// the void files.
func (c *choice) findTargets() {
	// Start by undoing the publications of the files that are rolled back.
	for _, s := range filter(c.Spans, c.isRolledBack) {
		c.undoArrival(s)
	}
	// Repeat until a round undoes no further publication, because each undone publication
	// can affect further slots. For example, suppose that a withdrawn release renamed
	// libfoo1 to libfoo2, and the bad release renamed that to libfoo3. Undoing the bad
	// release affects the slot of libfoo2. The search in that slot undoes the withdrawn
	// release, which in turn affects the slot of libfoo1.
	for undoneBefore := -1; undoneBefore < c.countUndone(); {
		undoneBefore = c.countUndone()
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

// countUndone returns the number of files in c.undone.
func (c *choice) countUndone() (files int) {
	for _, brought := range c.undone {
		files += len(brought)
	}
	return files
}

// prefer makes wanted, a file that the user passed, the target of its slots. The other
// files of its release become the targets of their slots where [choice.mayFollow] allows
// it, so that a machine gets the packages of one release.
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

// mayFollow reports whether s may become the target of slot because another file of its
// release is wanted. s must not be barred, nor have been removed by the publisher. The slot
// must already have a target that is not itself wanted, and is below the slot's bad version
// if there is one. This excludes machines that are ahead of the bad release, or that the
// rollback does not affect.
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

// hasOfferAfter reports whether the index offers any file with the package name or the
// source of bad after the rollback.
func (c *choice) hasOfferAfter(bad File) bool {
	isRelated := func(s Span) bool { return s.Name == bad.Name || c.isSameSource(s.File, bad) }
	for _, target := range c.targets {
		if target != nil && isRelated(*target) {
			return true
		}
	}
	return slices.ContainsFunc(c.Spans, func(s Span) bool { return s.IsListed() && !c.isVoid(s) && isRelated(s) })
}
