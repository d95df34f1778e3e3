package translog

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Rollback is a permission to go back that the log holds.
type Rollback struct {
	attest.Rollback

	Approval attest.Digest // of its statement
	// Stolen says that too few admins have signed it, not counting the keys that a later policy
	// declares stolen. It then permits nothing, even if a further policy drops the declaration.
	Stolen bool
}

// loggedRollback is a [Rollback] as the index holds it.
type loggedRollback struct {
	statement attest.Rollback
	approval  loggedApproval
	stolen    bool
}

// Rollbacks returns the permissions to go back for an index of a suite, in the order of the log, even if
// they have ended. The caller must not change their lists.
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

// readRollback reads an approval that lets an index go back.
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

// learnRollback notes an approval if it lets an index go back.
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

// voidStolenRollbacks voids each permission that needed keys which a new policy declares stolen.
func (x *followerState) voidStolenRollbacks(newest *policy.Version) {
	for _, rollbacks := range x.rollbacks {
		for i := range rollbacks {
			if rollbacks[i].approval.lacksQuorum(newest) {
				rollbacks[i].stolen = true
			}
		}
	}
}
