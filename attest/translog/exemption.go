package translog

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Exemption is the admins' temporary permission for repository indexes to list a file, or
// a named package, without a decision to sign it.
//
// The admins grant it with a signed statement, which is called an approval here. It is
// unrelated to the approvals that replace a rebuild. Several approvals can name the same
// file or package, and Period comes from the one that currently applies.
//
// A policy can declare admin keys stolen. An approval that has too few signatures without
// those keys is then voided, and the exemptions that it names end.
type Exemption struct {
	attest.Period

	Approval attest.Digest // digest of the approval
	Entry    int64         // the number of the approval's log entry
	// StolenUntil is the latest end among the exemptions of the same file or name that were
	// voided because they depended on a stolen key. DeclaredEntry is the log index of the
	// policy that last voided such an exemption. Both are zero if no exemption was voided.
	StolenUntil   attest.Time
	DeclaredEntry int64
}

// RestsOnTheft reports whether the exemption stems from a stolen key, and so must have no
// lasting effect after it ends. That is the case if an exemption of the same file or name
// was voided, and the admins have not renewed it until at least the voided end. Signing an
// earlier end is how admins revoke an exemption, so it does not show that they endorse the
// files.
func (e Exemption) RestsOnTheft() bool { return e.Until < e.StolenUntil }

// Exemption returns the exemption of a file, given by its SHA-256, even if it has ended. It
// returns false if no approval names the file.
func (f *Follower) Exemption(sha256 attest.Digest) (Exemption, bool) {
	e, known := f.state.exempt[sha256]
	return e, known
}

// Exempt reports whether the file with the given SHA-256 is exempt from the rules of
// repository indexes at time at. ended is true if the file had an exemption that is over.
// Among several approvals the newest applies; see [attest.Period.Supersedes].
func (f *Follower) Exempt(sha256 attest.Digest, at attest.Time) (exempt, ended bool) {
	e, known := f.Exemption(sha256)
	// e.Until is zero if the file has no exemption, or only a voided one.
	return at < e.Until, known && at >= e.Until
}

// NameExemption returns the exemption of the package called name in suite, even if it has
// ended. Its Until is zero if it was voided because of a stolen key. It returns false if no
// approval names the package.
func (f *Follower) NameExemption(suite, name string) (Exemption, bool) {
	e, known := f.state.exemptNames[suitePackage{suite, name}]
	return e, known
}

// NamedByStolenAdmins returns the files, as [attest.Key] values, whose exemption was voided
// because of a stolen admin key, and the files that were withdrawn with such a key. Such an
// exemption or withdrawal may have let an index list a lower version. A file can appear
// twice.
func (f *Follower) NamedByStolenAdmins() []attest.Key {
	files := slices.Collect(maps.Keys(f.state.filesWithdrawnBy(f.isByStolenAdmin)))
	for file, e := range f.state.exempt {
		if !e.StolenUntil.IsZero() {
			files = append(files, attest.KeyOf(file))
		}
	}
	return files
}

// suitePackage is the name of a package in a suite.
type suitePackage struct{ suite, name string }

// loggedApproval is an exemption or rollback that the admins signed, with its position in
// the log.
type loggedApproval struct {
	record *RecordFact
	entry  int64
	policy *policy.Version // the policy in force at that entry
}

// lacksQuorum reports whether too few admins signed the approval, if stolen keys do not
// count. A key is stolen if the policy newest declares so for the approval's log entry.
// The threshold is that of the policy in force at that entry.
//
// It returns false if an older version of this program stored the record, because the
// record then does not list the admins.
func (e *loggedApproval) lacksQuorum(newest *policy.Version) bool {
	if e.record.Admins == nil {
		return false
	}
	remaining := len(e.record.Admins)
	for _, key := range e.policy.Admins.Keys {
		_, stolen := newest.StolenAt(key, e.entry)
		if stolen && slices.Contains(e.record.Admins, key.Name()) {
			remaining--
		}
	}
	return remaining < e.policy.Admins.Threshold
}

// learnExemption records and applies e if it exempts files or package names.
func (x *followerState) learnExemption(e loggedApproval) {
	if len(e.record.Exempts) > 0 || len(e.record.Packages) > 0 {
		x.exemptions = append(x.exemptions, e)
		x.applyExemption(e)
	}
}

// voidStolenExemptions applies the declarations of stolen keys in the policy newest, which
// is at log index at. It drops each approval that now lacks its quorum, and ends the
// exemptions of the files and names in it. An approval that is logged afterwards can
// exempt them again.
func (x *followerState) voidStolenExemptions(at int64, newest *policy.Version) {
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

// voidExemption ends the exemption of key, a file or package name. stolen is the forged
// approval that lists key, and declared is the log index of the policy that declared the
// theft. Honest admins may have shortened or renewed the exemption in the meantime, but
// they did not know of the theft then, so their approval ends too.
func voidExemption[K comparable](exempt map[K]Exemption, key K, stolen *RecordFact, declared int64) {
	e := exempt[key]
	// Clear the end but keep the signing time, so that no older approval can take effect
	// again.
	e.Until = 0
	e.StolenUntil = max(e.StolenUntil, stolen.Until)
	e.DeclaredEntry = declared
	exempt[key] = e
}

// applyExemption calls [setExemption] for each file and package name in approval.
func (x *followerState) applyExemption(approval loggedApproval) {
	for _, file := range approval.record.Exempts {
		setExemption(x.exempt, file, approval)
	}
	for _, name := range approval.record.Packages {
		setExemption(x.exemptNames, suitePackage{approval.record.Suite, name}, approval)
	}
}

// setExemption sets the exemption of key, a file or package name, to the period of
// approval, if that period supersedes the existing one.
func setExemption[K comparable](exempt map[K]Exemption, key K, approval loggedApproval) {
	period := attest.Period{At: approval.record.At, Until: approval.record.Until}
	e, known := exempt[key]
	supersedes := !known || period.Supersedes(e.Period)
	// Records that older versions of this program stored have no signing time. For them,
	// the approval with the latest end applies.
	if period.At.IsZero() {
		supersedes = period.Until > e.Until
	}
	if supersedes {
		e.Period = period
		e.Approval = approval.record.Bodies[0]
		e.Entry = approval.entry
		exempt[key] = e
	}
}

// Rollback is a logged permission from the admins for a repository index to offer an
// earlier version of a package again.
type Rollback struct {
	attest.Rollback

	Approval attest.Digest // digest of the statement
	// Stolen is true if too few admins signed the rollback once the keys that a later
	// policy declares stolen are discounted. It then permits nothing, even if a further
	// policy drops the declaration.
	Stolen bool
}

// loggedRollback is the follower's record of a [Rollback].
type loggedRollback struct {
	statement attest.Rollback
	approval  loggedApproval
	stolen    bool
}

// Rollbacks returns the rollbacks for the named index of suite, in log order, including
// those that have ended. The caller must not modify the slices in them.
func (f *Follower) Rollbacks(suite, index string) []Rollback {
	var all []Rollback
	for _, r := range f.state.rollbacks[indexName{suite, index}] {
		all = append(all, Rollback{
			Rollback: r.statement,
			Approval: r.approval.record.Bodies[0],
			Stolen:   r.stolen,
		})
	}
	return all
}

// readRollback reads a rollback, which the admins in force must have signed.
func (r *entryReader) readRollback(body *attest.Envelope) error {
	inForce := r.f.InForce()
	rollback, err := attest.OpenRollback(body, inForce.Admins.Keys, inForce.Admins.Threshold)
	if err != nil {
		return problemf("%w", err)
	}
	if err := inForce.AdmitRollback(rollback); err != nil {
		return problemf("%w", err)
	}
	r.fact.Record.Rollback = body
	r.setPeriodAndAdmins(body, rollback.Period)
	return nil
}

// learnRollback records approval if it is a rollback.
func (x *followerState) learnRollback(approval loggedApproval) error {
	if approval.record.Rollback == nil {
		return nil
	}
	statement, err := attest.ParseRollback(approval.record.Rollback.Payload)
	if err != nil {
		return err
	}
	name := indexName{statement.Suite, statement.Index}
	x.rollbacks[name] = append(x.rollbacks[name], loggedRollback{statement: statement, approval: approval})
	return nil
}

// voidStolenRollbacks marks as stolen each rollback that has too few admin signatures once
// the keys that newest declares stolen are discounted.
func (x *followerState) voidStolenRollbacks(newest *policy.Version) {
	for _, rollbacks := range x.rollbacks {
		for i := range rollbacks {
			if rollbacks[i].approval.lacksQuorum(newest) {
				rollbacks[i].stolen = true
			}
		}
	}
}
