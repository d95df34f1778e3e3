package translog

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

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
