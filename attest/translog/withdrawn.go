package translog

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// withdrawal is a withdrawal as the index holds it.
type withdrawal struct {
	Withdrawal

	statement   attest.Digest
	attempt     int32  // that the release is
	serial      uint64 // of its policy
	onlyRelease bool
	lifted      bool
}

// Withdrawal is a withdrawal in the log.
type Withdrawal struct {
	Index   int64         // number of its log entry, from 0
	Release attest.Digest // zero if the withdrawal names a file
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
	for _, i := range x.releasesWithBytes(sha512) {
		for _, w := range x.withdrawals[x.releases[i].request] {
			if w.forbidsFilesOf(publisher) {
				return w.Withdrawal, true
			}
		}
	}
	return Withdrawal{}, false
}

// forbidsFilesOf reports whether the withdrawal forbids files at a publisher's request. Facts
// of older programs name no role. They are taken for an admin's.
func (w withdrawal) forbidsFilesOf(publisher string) bool {
	return w.forbidsFiles() && (w.Role != attest.RolePublisher || w.By == publisher)
}

// forbidsFiles reports whether the withdrawal forbids files at anybody's request.
func (w withdrawal) forbidsFiles() bool { return !w.onlyRelease && !w.lifted }

// releasesWithBytes returns the releases in which some bytes were decided, in the log's order.
func (x *index) releasesWithBytes(sha512 attest.Digest512) []uint32 {
	key := keyOfBytes(sha512)
	first, known := x.first[key]
	if !known {
		return nil
	}
	return append([]uint32{first}, x.more[key]...)
}

// learnWithdrawal learns of the withdrawal of a release.
func (x *index) learnWithdrawal(at int64, r *entryRelease, record *RecordFact) {
	x.withdrawals[r.request] = appendIfNew(x.withdrawals[r.request], withdrawal{
		Withdrawal: Withdrawal{Index: at, Release: r.id, Role: record.Role, By: record.By},
		statement:  record.Bodies[0], attempt: r.attempt, serial: x.versions[r.version].Serial, onlyRelease: record.OnlyRelease,
	})
}

// appendIfNew adds a withdrawal to those that are known. One that is logged again changes
// nothing: it may have been lifted, and anybody can deliver it.
func appendIfNew(known []withdrawal, w withdrawal) []withdrawal {
	if slices.ContainsFunc(known, func(k withdrawal) bool { return k.statement == w.statement }) {
		return known
	}
	return append(known, w)
}

// isWithdrawn reports whether a release was withdrawn, or an earlier attempt at its request.
func (x *index) isWithdrawn(r *entryRelease) bool {
	return x.losses.stopsRequest(r.request) || slices.ContainsFunc(x.withdrawals[r.request], func(w withdrawal) bool {
		return w.attempt <= r.attempt || w.serial < x.versions[r.version].Serial
	})
}

// findWithdrawal returns a withdrawal by its statement, nil if the log has none. There are
// few, and only who lifts one asks.
func (x *index) findWithdrawal(statement attest.Digest) *withdrawal {
	for _, all := range []map[attest.Digest][]withdrawal{x.withdrawals, x.fileWithdrawals} {
		for _, of := range all {
			for i := range of {
				if of[i].statement == statement {
					return &of[i]
				}
			}
		}
	}
	return nil
}

// learnLifts learns that the admins lifted withdrawals.
func (x *index) learnLifts(statements []attest.Digest) error {
	for _, d := range statements {
		w := x.findWithdrawal(d)
		if w == nil && !x.losses.logged[d] {
			return errFact
		}
		if w != nil {
			w.lifted = true
		}
		x.losses.lifted[d] = true
	}
	return nil
}
