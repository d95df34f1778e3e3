package translog

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// withdrawal is a withdrawal as the index holds it.
type withdrawal struct {
	Withdrawal

	statement   attest.Digest
	attempt     int32 // that the release is
	onlyRelease bool
	lifted      bool
}

// Withdrawal is a withdrawal in the log.
type Withdrawal struct {
	Index   int64 // number of its log entry, from 0
	Release attest.Digest
	Role    attest.Role
	By      string
}

// Covered returns the withdrawal because of which a file, given by its SHA-512, may not be
// signed if this publisher requests it. It returns false if there is none.
//
// A withdrawal covers all files in decisions about the withdrawn request, until the admins
// lift it. One that a publisher signed applies only to requests of the same publisher.
//
// Use this before signing only. A decision in the log about such a file is still valid, since
// it can be older than the withdrawal.
func (f *Follower) Covered(sha512 attest.Digest512, publisher string) (Withdrawal, bool) {
	x := &f.index
	if len(x.withdrawals) == 0 {
		return Withdrawal{}, false
	}
	for _, i := range x.deciding(sha512) {
		for _, w := range x.withdrawals[x.releases[i].request] {
			if w.covers(publisher) {
				return w.Withdrawal, true
			}
		}
	}
	return Withdrawal{}, false
}

// covers reports whether the withdrawal forbids files at a publisher's request. Facts
// of older programs name no role. They are taken for an admin's.
func (w *withdrawal) covers(publisher string) bool {
	return !w.onlyRelease && !w.lifted && (w.Role != attest.RolePublisher || w.By == publisher)
}

// deciding returns the releases in which some bytes were decided, in the log's order.
func (x *index) deciding(sha512 attest.Digest512) []uint32 {
	key := keyOfBytes(sha512)
	first, known := x.first[key]
	if !known {
		return nil
	}
	return append([]uint32{first}, x.more[key]...)
}

// withdraw learns of a withdrawal. One that is logged again changes nothing: it may
// have been lifted, and anybody can deliver it.
func (x *index) withdraw(at int64, r *entryRelease, record *RecordFact) {
	known := x.withdrawals[r.request]
	statement := record.Bodies[0]
	if slices.ContainsFunc(known, func(w withdrawal) bool { return w.statement == statement }) {
		return
	}
	x.withdrawals[r.request] = append(known, withdrawal{
		Withdrawal: Withdrawal{Index: at, Release: r.id, Role: record.Role, By: record.By},
		statement:  statement, attempt: r.attempt, onlyRelease: record.OnlyRelease,
	})
}

// isWithdrawn reports whether a release was withdrawn, or an earlier attempt at its request.
func (x *index) isWithdrawn(r *entryRelease) bool {
	return slices.ContainsFunc(x.withdrawals[r.request], func(w withdrawal) bool { return w.attempt <= r.attempt })
}

// find returns a withdrawal by its statement, nil if the log has none. There are
// few, and only who lifts one asks.
func (x *index) find(statement attest.Digest) *withdrawal {
	for _, of := range x.withdrawals {
		for i := range of {
			if of[i].statement == statement {
				return &of[i]
			}
		}
	}
	return nil
}

// lift learns that the admins lifted withdrawals.
func (x *index) lift(statements []attest.Digest) error {
	for _, d := range statements {
		w := x.find(d)
		if w == nil {
			return errFact
		}
		w.lifted = true
	}
	return nil
}

// Exempt reports whether a file, given by its SHA-256, is exempted at this time from the rules
// of repository indexes. ended reports whether it was exempted before, but no longer is.
func (f *Follower) Exempt(sha256 attest.Digest, at attest.Time) (exempt, ended bool) {
	until, known := f.index.exempt[sha256]
	return at < until, known && at >= until
}

// WithdrawnFiles returns the files, by their SHA-256, that no index may list if this publisher
// requests it. These are withdrawn files as in [Follower.Covered]. Files that other
// publishers withdrew are included too, because an index also lists packages of others. The
// exception are files that also belong to a release that is not withdrawn.
func (f *Follower) WithdrawnFiles(publisher string) map[attest.Digest]Withdrawal {
	x := &f.index
	if len(x.withdrawals) == 0 {
		return nil
	}
	files, others := map[attest.Digest]Withdrawal{}, map[attest.Digest]Withdrawal{}
	for i := range x.releases {
		r := &x.releases[i]
		for _, w := range x.withdrawals[r.request] {
			into := files
			if !w.covers(publisher) {
				into = others
			}
			if w.covers(w.By) {
				for _, file := range x.decidedIn(r) {
					into[file] = w.Withdrawal
				}
			}
		}
	}
	if len(others) > 0 {
		for i := range x.releases {
			r := &x.releases[i]
			if !slices.ContainsFunc(x.withdrawals[r.request], func(w withdrawal) bool { return w.covers(w.By) }) {
				for _, file := range x.decidedIn(r) {
					delete(others, file)
				}
			}
		}
	}
	maps.Copy(others, files)
	return others
}

// decidedIn returns the files that were decided in a release.
func (x *index) decidedIn(r *entryRelease) []attest.Digest {
	if r.decided < 0 {
		return nil
	}
	return x.files[r.files:][:r.artifacts]
}
