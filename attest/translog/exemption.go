package translog

import "github.com/reprosign/reprosign/attest"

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

// exempted learns of an approval that exempts files.
func (x *index) exempted(record *RecordFact) {
	period := attest.Period{At: record.At, Until: record.Until}
	for _, file := range record.Exempts {
		e, known := x.exempt[file]
		counts := !known || period.Supersedes(e.Period)
		if period.At.IsZero() { // a fact of an older program, for which the latest end counted
			counts = period.Until > e.Until
		}
		if counts {
			x.exempt[file] = Exemption{period, record.Bodies[0]}
		}
	}
}
