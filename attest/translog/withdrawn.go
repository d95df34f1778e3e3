package translog

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// withdrawal is the follower's record of a [Withdrawal].
type withdrawal struct {
	Withdrawal

	statement attest.Digest
	admin     attest.VerifierKey // the author's key if the author was an admin when it was logged, or zero
	attempt   int32              // the attempt number of the withdrawn release
	serial    uint64             // the serial number of that release's policy
	// onlyRelease is true if the withdrawal stops the release, but does not forbid its
	// files.
	onlyRelease bool
	// lifted is true if the admins have lifted the withdrawal. Its files may then be
	// signed again, but the release stays withdrawn.
	lifted bool
}

// Withdrawal is a logged statement with which an admin or a publisher stops a release or
// file. Role and By identify its author.
type Withdrawal struct {
	Index   int64         // number of its log entry, from 0
	Release attest.Digest // zero if the withdrawal names a file
	Role    attest.Role
	By      string
}

// Covered returns a logged withdrawal of a release that forbids signing the file with the
// given SHA-512 for publisher, or false if there is none.
//
// A release is one attempt at a request. Its withdrawal covers the files in the decisions
// about all attempts at that request. It covers no files if it is limited to the release
// itself, or once the admins have lifted it with a signed statement. A publisher's
// withdrawal applies only to requests of the same publisher.
//
// Use Covered only to decide whether to sign. A logged decision about such a file is still
// valid, since it can be older than the withdrawal.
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

// forbidsFilesOf reports whether w forbids signing its files for publisher. A publisher's
// withdrawal binds only that publisher. Facts that older programs stored have no role, and
// count as an admin's withdrawal.
func (w withdrawal) forbidsFilesOf(publisher string) bool {
	return w.forbidsFiles() && (w.Role != attest.RolePublisher || w.By == publisher)
}

// forbidsFiles reports whether the withdrawal forbids its files to at least one publisher.
func (w withdrawal) forbidsFiles() bool { return !w.onlyRelease && !w.lifted }

// releasesWithBytes returns the positions in x.releases of the releases whose decisions
// contain a file with the given SHA-512, in the order of those decisions.
func (x *followerState) releasesWithBytes(sha512 attest.Digest512) []uint32 {
	key := contentKeyOf(sha512)
	first, known := x.firstByContent[key]
	if !known {
		return nil
	}
	return append([]uint32{first}, x.laterByContent[key]...)
}

// learnWithdrawal records the withdrawal of release r. It is stored by request, so that it
// also applies to later attempts.
func (x *followerState) learnWithdrawal(at int64, r *releaseState, record *RecordFact, inForce *policy.Version) {
	x.withdrawals[r.request] = appendIfNew(x.withdrawals[r.request], withdrawal{
		Withdrawal: Withdrawal{Index: at, Release: r.id, Role: record.Role, By: record.By},
		statement:  record.Bodies[0], attempt: r.attempt, serial: x.versions[r.version].Serial, onlyRelease: record.OnlyRelease,
		admin: adminOf(record, inForce),
	})
}

// appendIfNew appends w to known, unless known has the same statement. Anyone can replay a
// signed withdrawal, and that must not reinstate a withdrawal that the admins have lifted.
func appendIfNew(known []withdrawal, w withdrawal) []withdrawal {
	if slices.ContainsFunc(known, func(k withdrawal) bool { return k.statement == w.statement }) {
		return known
	}
	return append(known, w)
}

// isWithdrawn reports whether a withdrawal stops r. A withdrawal stops the release that it
// names, and the later releases of the same request: those with the same or a higher
// attempt number, and those under a newer policy. Lifting the withdrawal does not change
// that.
//
// A withdrawal of the request that was lost in a restore counts too, until the admins lift
// it by its ID.
func (x *followerState) isWithdrawn(r *releaseState) bool {
	if x.losses.stopsRequest(r.request) {
		return true
	}
	return slices.ContainsFunc(x.withdrawals[r.request], func(w withdrawal) bool {
		return w.attempt <= r.attempt || w.serial < x.versions[r.version].Serial
	})
}

// findWithdrawal returns the withdrawal with the given statement digest, or nil if the log
// has none. A linear search is enough, because withdrawals are few and it is needed only
// for lifting.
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

// learnLifts marks the withdrawals, or the items lost in a restore, with the given digests
// as lifted.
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
