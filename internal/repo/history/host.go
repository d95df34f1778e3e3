package history

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Host describes the state of one index on the server or object store that serves it to
// clients. A rollback needs it because the recorded [History] contains every index that was
// signed, including those of interrupted publishing jobs and those requested with a stolen
// publisher key. Only the host shows which of them have reached clients.
type Host struct {
	Served []File // the files that the host's index lists
	// Carried are the files that the next index takes over from an index that was signed but never uploaded.
	Carried []File

	Packages map[attest.Digest]bool // the files that the host holds, listed or not
	Evidence map[attest.Digest]bool // the files whose evidence it holds, which can outlast the file
}

// holds reports whether the host has the file f. h may be nil.
func (h *Host) holds(f File) bool { return h != nil && h.Packages[f.SHA256] }

// findServed returns the digests of the files that clients get now: the files in the host's
// index or, without a host, the files in the last signed index.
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

// continuedOnHost returns a copy of the history in which the currently listed files are the
// host's served and carried files, instead of the files of the last signed index. Without a
// host, it returns r.
func (r *record) continuedOnHost() *record {
	if r.Host == nil {
		return r
	}
	continued := *r.History
	// A [Span] is a period during which the index listed a file. Drop the spans that are
	// still open, and then reopen the last span of each file that the host serves or
	// carries.
	continued.Spans = filter(r.Spans, func(s Span) bool { return !s.IsListed() })
	for _, f := range slices.Concat(r.Host.Served, r.Host.Carried) {
		if len(r.byPackage[f.Name]) == 0 {
			continue // The rollback is not about this package.
		}
		last := r.spanFor(f)
		reopened := last
		// An open span has neither Left nor Keep.
		reopened.Left = 0
		reopened.Keep = 0
		continued.Spans = slices.DeleteFunc(continued.Spans, func(s Span) bool { return s == last || s == reopened })
		continued.Spans = append(continued.Spans, reopened)
	}
	return newRecord(&continued)
}

// findUnserved returns the files that have left the index and that the host has apparently
// never served. Such a file has a higher version than the file that machines choose now, or
// is missing on the host. A rollback must not go back to it merely because it is in the
// history. Without a host, findUnserved returns nil.
func (r *record) findUnserved() map[attest.Digest]bool {
	if r.Host == nil {
		return nil
	}
	return digestsOf(filter(r.Spans, func(s Span) bool {
		return (r.isAboveOffer(s) || r.isMissingOnHost(s)) && !r.lastSpanOf(s).IsListed()
	}))
}

// isAboveOffer reports whether the file of s has a higher version than the offer, the file
// that machines choose now.
func (r *record) isAboveOffer(s Span) bool {
	offered := r.offerIn(Slot{s.Name, s.Component, s.Architecture})
	return offered != nil && r.compare(s.File, offered.File) > 0
}

// isMissingOnHost reports whether the host has no trace of the release of s, although it
// has a trace of an older version of the same package and architecture. A trace is a
// package file or, if s was rebuilt, evidence. A host deletes the oldest files first, so
// pruning cannot explain the gap.
func (r *record) isMissingOnHost(s Span) bool {
	_, hasEvidence := r.Releases[s.SHA256] // a file that was never rebuilt has no evidence
	hasTrace := func(other Span) bool {
		return r.Host.holds(other.File) || hasEvidence && r.Host.Evidence[other.SHA256]
	}
	isOlderWithTrace := func(other Span) bool {
		return other.Architecture == s.Architecture && hasTrace(other) && r.compare(other.File, s.File) < 0
	}
	return !hasTrace(s) && slices.ContainsFunc(r.byPackage[s.Name], isOlderWithTrace) && !slices.ContainsFunc(r.releaseOf(s.File), hasTrace)
}

// servedIn returns the file that clients get now in slot (one package on one architecture),
// or nil.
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

// checkUnambiguousOnHost refuses the rollback request q if the host's state leaves it
// unclear whether the user means the release of candidate, the file that would be rolled
// back. The user may mean another release, which candidate is meant to fix. For example,
// the host serves 1.1, and 1.2 was signed but never uploaded.
//
// The check passes without a host. It also passes if an admin has withdrawn candidate,
// because its rollback is then under way or finished, and repeating it does no harm.
func (c *choice) checkUnambiguousOnHost(q Request, candidate File) error {
	if c.Host == nil || c.Withdrawn[candidate.SHA256] == WithdrawnByAdmin {
		return nil
	}
	if c.servesRelease(candidate) {
		return c.checkNotAfterRollback(q, candidate)
	}
	// The host does not serve candidate. If it serves another version, the user may mean
	// that version.
	served := c.highest(filter(c.spansNamed(q.Name), func(s Span) bool { return c.isServed[s.SHA256] }))
	if served == nil {
		return nil
	}
	return c.refuseBetween(q, ErrNotServed, candidate, served.File)
}

// checkNotAfterRollback refuses q if candidate has replaced a lower version that an admin
// has withdrawn. This happens if a rollback delivers the fix from an interrupted publishing
// job, or if a publishing job completes an interrupted rollback. In both cases the user may
// be repeating the command for the lower version, and does not mean candidate.
func (c *choice) checkNotAfterRollback(q Request, candidate File) error {
	entered, isRecorded := c.signed.firstListed[candidate.SHA256]
	// Find a lower version that an admin has withdrawn, and that left no earlier than
	// candidate first entered the index, or is still listed.
	replaced := c.highest(filter(c.signed.byPackage[candidate.Name], func(s Span) bool {
		return c.Withdrawn[s.SHA256] == WithdrawnByAdmin && c.compare(s.File, candidate) < 0 && s.End() >= entered
	}))
	if !isRecorded || replaced == nil {
		return nil
	}
	return c.refuseBetween(q, ErrMayBeFix, candidate, replaced.File)
}
