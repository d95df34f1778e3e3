package translog

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// withdrawal is a withdrawal as the index holds it.
type withdrawal struct {
	Withdrawal

	statement   attest.Digest
	admin       attest.VerifierKey // see [adminOf]
	attempt     int32              // which attempt at its request the withdrawn release is
	serial      uint64             // the serial number of that release's policy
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
	x := &f.state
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

// forbidsFilesOf reports whether the withdrawal forbids its files when this publisher requests them. A
// publisher's withdrawal binds only that publisher. Facts of older programs name no role, and count as
// an admin's withdrawal.
func (w withdrawal) forbidsFilesOf(publisher string) bool {
	return w.forbidsFiles() && (w.Role != attest.RolePublisher || w.By == publisher)
}

// forbidsFiles reports whether the withdrawal forbids its files to at least one publisher.
func (w withdrawal) forbidsFiles() bool { return !w.onlyRelease && !w.lifted }

// releasesWithBytes returns the releases that have decided the bytes with a SHA-512, in the log's order.
func (x *followerState) releasesWithBytes(sha512 attest.Digest512) []uint32 {
	key := contentKeyOf(sha512)
	first, known := x.firstByContent[key]
	if !known {
		return nil
	}
	return append([]uint32{first}, x.laterByContent[key]...)
}

// learnWithdrawal notes the withdrawal of a release under its request, so that later attempts find it
// too.
func (x *followerState) learnWithdrawal(at int64, r *releaseState, record *RecordFact, inForce *policy.Version) {
	x.withdrawals[r.request] = appendIfNew(x.withdrawals[r.request], withdrawal{
		Withdrawal: Withdrawal{Index: at, Release: r.id, Role: record.Role, By: record.By},
		statement:  record.Bodies[0], attempt: r.attempt, serial: x.versions[r.version].Serial, onlyRelease: record.OnlyRelease,
		admin: adminOf(record, inForce),
	})
}

// appendIfNew adds a withdrawal to a list, unless the list has it. Anybody can deliver a signed
// withdrawal again, and that must not bring back a withdrawal that the admins have lifted.
func appendIfNew(known []withdrawal, w withdrawal) []withdrawal {
	if slices.ContainsFunc(known, func(k withdrawal) bool { return k.statement == w.statement }) {
		return known
	}
	return append(known, w)
}

// isWithdrawn reports whether a release was withdrawn, or an earlier attempt at its request.
func (x *followerState) isWithdrawn(r *releaseState) bool {
	if x.losses.stopsRequest(r.request) {
		return true
	}
	return slices.ContainsFunc(x.withdrawals[r.request], func(w withdrawal) bool {
		return w.attempt <= r.attempt || w.serial < x.versions[r.version].Serial
	})
}

// findWithdrawal returns a withdrawal by the digest of its statement, or nil if the log has none. It
// searches all withdrawals, because there are few and only lifting one needs the search.
func (x *followerState) findWithdrawal(statement attest.Digest) *withdrawal {
	for _, byDigest := range []map[attest.Digest][]withdrawal{x.withdrawals, x.fileWithdrawals} {
		for _, withdrawals := range byDigest {
			for i := range withdrawals {
				if withdrawals[i].statement == statement {
					return &withdrawals[i]
				}
			}
		}
	}
	return nil
}

// learnLifts notes that the admins have lifted withdrawals or lost items.
func (x *followerState) learnLifts(statements []attest.Digest) error {
	for _, d := range statements {
		w := x.findWithdrawal(d)
		if w == nil && !x.losses.canLift(d) {
			return errInconsistentFact
		}
		if w != nil {
			w.lifted = true
		}
		x.losses.lifted[d] = true
	}
	return nil
}
