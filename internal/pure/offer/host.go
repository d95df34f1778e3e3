package offer

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Host is what a remote has of one index. The record has every index that was signed, also those of jobs that
// died and of thieves. Only the host shows which of them have reached clients.
type Host struct {
	Served []File // the files that its index lists
	// Carried are the files that the next index takes over from an index that was signed but never uploaded.
	Carried []File

	Packages map[attest.Digest]bool // the files that the host holds, listed or not
	Evidence map[attest.Digest]bool // the files whose evidence it holds, which can outlast the file
}

// holds reports whether the host has the file f. h may be nil.
func (h *Host) holds(f File) bool { return h != nil && h.Packages[f.SHA256] }

// findServed returns the files that clients get.
func (r *record) findServed() map[attest.Digest]bool {
	if r.Host == nil {
		return digestsOf(filter(r.Spans, Span.IsListed))
	}
	served := map[attest.Digest]bool{}
	for _, f := range r.Host.Served {
		served[f.SHA256] = true
	}
	return served
}

// continuedOnHost returns the history in which exactly the served and the carried files are listed now.
func (r *record) continuedOnHost() *record {
	if r.Host == nil {
		return r
	}
	continued := *r.History
	continued.Spans = filter(r.Spans, func(s Span) bool { return !s.IsListed() })
	for _, f := range slices.Concat(r.Host.Served, r.Host.Carried) {
		if len(r.byPackage[f.Name]) == 0 {
			continue // The rollback is not about this package.
		}
		last := r.place(f)
		reopened := last
		reopened.Left = 0
		reopened.Keep = 0
		continued.Spans = slices.DeleteFunc(continued.Spans, func(s Span) bool { return s == last || s == reopened })
		continued.Spans = append(continued.Spans, reopened)
	}
	return newRecord(&continued)
}

// findUnserved returns the files that have left the index, and that must not return by themselves, because
// nothing shows that the host has ever served them.
func (r *record) findUnserved() map[attest.Digest]bool {
	if r.Host == nil {
		return nil
	}
	return digestsOf(filter(r.Spans, func(s Span) bool {
		return !r.lastSpanOf(s).IsListed() && (r.isAboveOffer(s) || r.isMissingOnHost(s))
	}))
}

func (r *record) isAboveOffer(s Span) bool {
	offered := r.offerIn(Slot{s.Name, s.Component, s.Architecture})
	return offered != nil && r.compare(s.File, offered.File) > 0
}

// isMissingOnHost reports whether the host has no trace of a file's release, although it has a trace of an
// older version. A host deletes the oldest files first, so their age does not explain that.
func (r *record) isMissingOnHost(s Span) bool {
	_, hasEvidence := r.Releases[s.SHA256] // A file that was never rebuilt has none.
	hasTrace := func(other Span) bool { return r.Host.holds(other.File) || hasEvidence && r.Host.Evidence[other.SHA256] }
	isOlderWithTrace := func(other Span) bool {
		return other.Architecture == s.Architecture && r.compare(other.File, s.File) < 0 && hasTrace(other)
	}
	return slices.ContainsFunc(r.byPackage[s.Name], isOlderWithTrace) && !slices.ContainsFunc(r.releaseOf(s.File), hasTrace)
}

// servedIn returns what clients get in a slot now, or nil.
func (c *choice) servedIn(slot Slot) *Span {
	return c.highest(filter(c.spansIn(slot), func(s Span) bool { return s.IsListed() && c.isServed[s.SHA256] }))
}

// servesRelease reports whether some machines get a file of the release of f now.
func (c *choice) servesRelease(f File) bool {
	return slices.ContainsFunc(c.releaseOf(f), func(s Span) bool {
		return slices.ContainsFunc(c.slotsOf(s), func(slot Slot) bool {
			served := c.servedIn(slot)
			return served != nil && served.SHA256 == s.SHA256
		})
	})
}

// checkUnambiguousOnHost refuses to take the release of last for the bad release of q if the person may mean
// another release, whose fix last may be. If an admin has withdrawn last, its rollback is under way or
// finished, and repeating that does no harm.
func (c *choice) checkUnambiguousOnHost(q Request, last File) error {
	if c.Host == nil || c.Withdrawn[last.SHA256] == WithdrawnByAdmin {
		return nil
	}
	if c.servesRelease(last) {
		return c.checkNotAfterRollback(q, last)
	}
	served := c.highest(filter(c.spansNamed(q.Name), func(s Span) bool { return c.isServed[s.SHA256] }))
	if served == nil {
		return nil
	}
	return c.refuseBetween(q, ErrNotServed, last, served.File)
}

// checkNotAfterRollback refuses q if the release of last has taken the place of a lower version that an admin
// has withdrawn. A rollback delivers the fix of a dead job, and a job finishes a rollback that has died. In
// both cases, the person may be repeating the command for that lower version.
func (c *choice) checkNotAfterRollback(q Request, last File) error {
	entered, isRecorded := c.signed.firstListed[last.SHA256]
	replaced := c.highest(filter(c.signed.byPackage[last.Name], func(s Span) bool {
		return c.Withdrawn[s.SHA256] == WithdrawnByAdmin && c.compare(s.File, last) < 0 && s.End() >= entered
	}))
	if !isRecorded || replaced == nil {
		return nil
	}
	return c.refuseBetween(q, ErrMayBeFix, last, replaced.File)
}
