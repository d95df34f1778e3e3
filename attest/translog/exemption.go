package translog

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Exemption is the approval that sets the end of the exemption of a file, or of a package's name,
// from the rules of repository indexes.
type Exemption struct {
	attest.Period

	Approval attest.Digest // of its statement
	Entry    int64         // the number of the approval's log entry
	// StolenUntil is the latest end that a stolen key has given to an exemption of the same file or
	// name. DeclaredEntry is the log entry of the policy that declared the last such key stolen. Both
	// are zero if no stolen key has signed such an exemption.
	StolenUntil   attest.Time
	DeclaredEntry int64
}

// RestsOnTheft reports whether nothing may remain of the exemption after its end. A stolen key has
// exempted the same file or name, and since the theft was declared, the admins have at most signed an
// earlier end. That is how they end an exemption, so it does not say that they want the files.
func (e Exemption) RestsOnTheft() bool { return e.Until < e.StolenUntil }

// Exemption returns the exemption of a file, given by its SHA-256, even if it has ended. It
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

// NameExemption returns the exemption by name of a suite's package, even if it has ended. Its end is
// zero if it rested on stolen keys. It returns false if no approval names the package.
func (f *Follower) NameExemption(suite, name string) (Exemption, bool) {
	e, known := f.index.exemptNames[suitePackage{suite, name}]
	return e, known
}

// NamedByStolenAdmins returns the keys of the files that were exempted or withdrawn with an admin's key
// which the policy in force declares stolen. Either statement can have allowed a lower version.
func (f *Follower) NamedByStolenAdmins() []attest.Key {
	files := slices.Collect(maps.Keys(f.index.filesWithdrawnBy(f.isByStolenAdmin)))
	for file, e := range f.index.exempt {
		if !e.StolenUntil.IsZero() {
			files = append(files, attest.KeyOf(file))
		}
	}
	return files
}

// suitePackage is the name of a package in a suite.
type suitePackage struct{ suite, name string }

// loggedApproval is an approval of the admins, at an entry of the log.
type loggedApproval struct {
	record *RecordFact
	entry  int64
	policy *policy.Version // the policy in force at that entry
}

// lacksQuorum reports whether too few admins have signed an exemption, not counting the keys that the
// newest policy declares stolen. Facts of older programs name no admins, so their exemptions stay.
func (e *loggedApproval) lacksQuorum(newest *policy.Version) bool {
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

// learnExemption notes an approval if it exempts files or names.
func (x *index) learnExemption(e loggedApproval) {
	if len(e.record.Exempts) > 0 || len(e.record.Packages) > 0 {
		x.exemptions = append(x.exemptions, e)
		x.applyExemption(e)
	}
}

// voidStolenExemptions ends the exemption of every file and name that was exempted with keys which a new
// policy declares stolen. An approval that is logged afterwards can exempt them again.
func (x *index) voidStolenExemptions(at int64, newest *policy.Version) {
	x.exemptions = slices.DeleteFunc(x.exemptions, func(e loggedApproval) bool {
		if !e.lacksQuorum(newest) {
			return false
		}
		for _, file := range e.record.Exempts {
			voidExemption(x.exempt, file, e.record, at)
		}
		for _, name := range e.record.Packages {
			voidExemption(x.exemptNames, suitePackage{e.record.Suite, name}, e.record, at)
		}
		return true
	})
}

// voidExemption ends the exemption of a file or name that is in a thief's approval. Honest admins may
// have shortened or renewed it since. But they did not know of the theft then, so their approval ends too.
func voidExemption[K comparable](exempt map[K]Exemption, key K, stolen *RecordFact, declared int64) {
	e := exempt[key]
	// The exemption loses its end but keeps its time, so that no older approval counts again.
	e.Until = 0
	e.StolenUntil = max(e.StolenUntil, stolen.Until)
	e.DeclaredEntry = declared
	exempt[key] = e
}

// applyExemption gives each file and name of an approval its period.
func (x *index) applyExemption(approval loggedApproval) {
	for _, file := range approval.record.Exempts {
		setExemption(x.exempt, file, approval)
	}
	for _, name := range approval.record.Packages {
		setExemption(x.exemptNames, suitePackage{approval.record.Suite, name}, approval)
	}
}

// setExemption gives a file or name the period of an approval, unless a newer approval has it too.
func setExemption[K comparable](exempt map[K]Exemption, key K, approval loggedApproval) {
	period := attest.Period{At: approval.record.At, Until: approval.record.Until}
	e, known := exempt[key]
	counts := !known || period.Supersedes(e.Period)
	// Older programs stored no time of signing, and let the approval with the latest end count.
	if period.At.IsZero() {
		counts = period.Until > e.Until
	}
	if counts {
		e.Period = period
		e.Approval = approval.record.Bodies[0]
		e.Entry = approval.entry
		exempt[key] = e
	}
}
