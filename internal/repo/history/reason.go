package history

import (
	"fmt"
	"slices"
)

// A Reason tells the user why a rollback skips or chooses a version, when it does not
// simply go back to the version before the bad one.
type Reason struct {
	Source, Version string // the version is from [History.SourceVersionOf]
	Cause           Cause
}

// String returns a sentence such as "hello 1.2 is skipped because it is withdrawn".
func (r Reason) String() string { return fmt.Sprintf("%s %s %s", r.Source, r.Version, r.Cause) }

// A Cause is the part of a [Reason] that follows the version.
type Cause string

// The causes of a [Reason]. The host is the server that serves the repository to clients.
// The other index is another one that the same rollback changes.
const (
	IsWithdrawn    Cause = "is skipped because it is withdrawn"
	IsUnserved     Cause = "is skipped because nothing on the host shows that it was ever served"
	WasRemoved     Cause = "is skipped because it was removed"
	WasPassedOver  Cause = "is skipped because an earlier rollback went below it"
	HasEnded       Cause = "is skipped because its package was removed afterwards"
	IsAboveWanted  Cause = "is skipped because you have passed the file of an older version"
	IsOthersTarget Cause = "is chosen because the other index gets that release"
	IsCarried      Cause = "is chosen because it is signed and on the host, although its job did not finish"
)

// findReasons explains why changes skip or choose certain versions. It returns the reasons
// without duplicates, the highest version first.
func (c *choice) findReasons(changes []Change) []Reason {
	var reasons []Reason
	add := func(f File, cause Cause) {
		reason := Reason{Source: c.ReleaseOf(f).Source, Version: c.SourceVersionOf(f), Cause: cause}
		if cause != "" && !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
	}
	for _, change := range filter(changes, Change.Differs) {
		for _, s := range c.findSkipped(change) {
			cause := c.whySkipped(s, change.Slot)
			add(s.File, cause)
			if cause == HasEnded {
				break // The same goes for all older versions.
			}
		}
		if change.After != nil {
			add(*change.After, c.whyChosen(change))
		}
	}
	slices.SortStableFunc(reasons, func(a, b Reason) int { return c.Format.CompareVersions(b.Version, a.Version) })
	return reasons
}

// findSkipped returns the files that change skips, the highest version first, each as the
// last [Span] during which the index listed it. These are the files of its [Slot] (one
// package on one architecture) that are not in a bad release, are above change.After, and
// are not above the highest listed or bad version.
func (c *choice) findSkipped(change Change) []Span {
	spans := c.spansIn(change.Slot)
	top := c.highest(filter(spans, func(s Span) bool { return s.IsListed() || c.isBad[s.SHA256] }))
	return filter(spans, func(s Span) bool {
		isAboveTarget := change.After == nil || c.compare(s.File, *change.After) > 0
		return top != nil && c.compare(s.File, top.File) <= 0 && isAboveTarget && !c.isBad[s.SHA256] && s == c.lastSpanOf(s)
	})
}

// whySkipped returns the cause for which the rollback does not go back to s in slot. It
// returns "" if no cause applies, as for a file that newer versions would have pushed out
// anyway.
func (c *choice) whySkipped(s Span, slot Slot) Cause {
	switch {
	case c.Withdrawn[s.SHA256] != NotWithdrawn:
		return IsWithdrawn
	// The user has passed a file of this source as the version to go back to.
	case len(c.joint.ofSource(c.joint.wanted, s.File)) > 0:
		return IsAboveWanted
	case !s.IsListed() && c.wasPassedOver(s, slot):
		return WasPassedOver
	case c.isUnserved[s.SHA256]:
		return IsUnserved
	case c.wasRemoved(s):
		return WasRemoved
	case s.End() <= c.findLastDiscontinuation(slot):
		return HasEnded
	}
	return ""
}

// whyChosen returns the cause for which change.After is the new offer, or "" if that needs
// no explanation.
func (c *choice) whyChosen(change Change) Cause {
	f := *change.After
	isUpgrade := change.Before == nil || c.compare(f, *change.Before) > 0
	switch {
	case len(c.joint.ofSource(c.joint.wanted, f)) > 0:
		return ""
	case c.followers[f.SHA256]:
		return IsOthersTarget
	case isUpgrade && c.Host != nil && slices.Contains(c.Host.Carried, f):
		return IsCarried
	}
	return ""
}
