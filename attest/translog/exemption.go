package translog

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Exemption is the approval that sets the end of a file's exemption from the rules of
// repository indexes.
type Exemption struct {
	attest.Period

	Approval attest.Digest // of its statement
}

// Exemption returns the exemption of a file, given by its SHA-256, also if it has ended. It
// returns false if no approval names the file.
func (f *Follower) Exemption(sha256 attest.Digest) (Exemption, bool) {
	e, known := f.index.exempt[sha256]
	return e, known
}

// Exempt reports whether a file, given by its SHA-256, is exempted at this time from the rules
// of repository indexes. ended reports whether it was exempted before, but no longer is. The
// newest approval that was read counts, see [attest.Period.Supersedes].
func (f *Follower) Exempt(sha256 attest.Digest, at attest.Time) (exempt, ended bool) {
	e, known := f.Exemption(sha256)
	return at < e.Until, known && at >= e.Until
}

// exemption is an approval of the admins, at an entry of the log.
type exemption struct {
	record *RecordFact
	entry  int64
	policy *policy.Version // the policy in force at that entry
}

// lacksAdmins reports whether too few admins have signed an exemption, not counting the keys that the
// newest policy declares stolen. Facts of older programs name no admins, so their exemptions stay.
func (e *exemption) lacksAdmins(newest *policy.Version) bool {
	if e.record.Admins == nil {
		return false
	}
	left := len(e.record.Admins)
	for _, key := range e.policy.Admins.Keys {
		_, stolen := newest.StolenAt(key, e.entry)
		if stolen && slices.Contains(e.record.Admins, key.Name()) {
			left--
		}
	}
	return left < e.policy.Admins.Threshold
}

// learnExemption notes an approval if it exempts files.
func (x *index) learnExemption(e exemption) {
	if len(e.record.Exempts) > 0 {
		x.exemptions = append(x.exemptions, e)
		x.applyExemption(e.record)
	}
}

// reviewExemptions ends the exemptions that rest on keys which a new policy declares stolen. A
// later approval can exempt their files again.
func (x *index) reviewExemptions(newest *policy.Version) {
	x.exemptions = slices.DeleteFunc(x.exemptions, func(e exemption) bool {
		if !e.lacksAdmins(newest) {
			return false
		}
		for _, file := range e.record.Exempts {
			approval := e.record.Bodies[0]
			if x.exempt[file].Approval == approval {
				// The exemption loses its end but keeps its time, so that no older approval counts again.
				x.exempt[file] = Exemption{attest.Period{At: e.record.At}, approval}
			}
		}
		return true
	})
}

// applyExemption gives each file of an approval its period, unless a newer approval names the file.
func (x *index) applyExemption(record *RecordFact) {
	period := attest.Period{At: record.At, Until: record.Until}
	for _, file := range record.Exempts {
		e, known := x.exempt[file]
		counts := !known || period.Supersedes(e.Period)
		// Older programs stored no time of signing, and let the approval with the latest end count.
		if period.At.IsZero() {
			counts = period.Until > e.Until
		}
		if counts {
			x.exempt[file] = Exemption{period, record.Bodies[0]}
		}
	}
}
