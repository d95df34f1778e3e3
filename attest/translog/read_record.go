package translog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// readRecord reads a record, the statement with which a coordinator logs the envelopes of
// other parties. These envelopes are the record's bodies. A record also commits to their
// signatures, so all readers reach the same result.
//
// It stores the entry's meaning in r.fact. An error from problemf only marks the entry as
// invalid, whereas other errors stop the follower.
func (r *entryReader) readRecord() error {
	record, err := attest.ParseRecord(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	// ParseRecord has checked that the record names at least one body, and exactly two for
	// an equivocation. An element of bodies is nil if the server did not return it.
	bodies := r.bodiesOf(record)

	// Collect the policies that may name the record's coordinator. If the record logs a
	// policy, that policy may be among them, so it is checked before the record itself.
	policies := r.policiesSoFar()
	var successorErr error // why the policy in the record does not come into force
	if record.Kind == attest.RecordPolicy && bodies[0] != nil {
		successorErr = r.f.policies.checkSuccessor(r.entry.Index, bodies[0])
		if errors.Is(successorErr, policy.ErrUnreadable) {
			// A newer program may accept this policy, and would verify all later entries
			// against it. This follower must stop, or the two would disagree about the log.
			return successorErr
		}
		if successorErr != nil && r.entry.Index == 0 {
			if err := r.f.policies.explainFirstPolicy(bodies[0]); err != nil {
				return err
			}
		}
		// A new coordinator may itself log the first policy that names it.
		if p, err := policy.Parse(bodies[0].Payload); err == nil && successorErr == nil {
			policies = append(policies, &p)
		}
	}

	// Authenticate the record before requiring its bodies. A record that fails is ignored
	// even if bodies are missing, except for a missing policy.
	if err := r.authenticate(Kind(record.Kind), record.Coordinator, (*policy.Policy).CoordinatorKey, policies...); err != nil {
		// The missing policy may be the one that names this coordinator. Readers who were served the
		// policy would accept the entry, so this follower must stop instead of ignoring it.
		if record.Kind == attest.RecordPolicy && bodies[0] == nil {
			return fmt.Errorf("%w: policy %s of a record by an unknown coordinator", ErrMissingBody, record.Bodies[0].Short())
		}
		return err
	}
	for i, b := range bodies {
		if b == nil {
			return fmt.Errorf("%w: %s %s of a record", ErrMissingBody, record.Kind, record.Bodies[i].Short())
		}
	}

	r.fact.Record = &RecordFact{Bodies: record.Bodies}
	switch record.Kind {
	case attest.RecordPolicy:
		return r.readPolicy(bodies, successorErr)
	case attest.RecordWithdrawal:
		return r.readWithdrawal(bodies)
	case attest.RecordEquivocation:
		return r.readEquivocation(bodies)
	case attest.RecordComplaint:
		return r.readComplaint(bodies[0])
	case attest.RecordApproval:
		err := r.readApproval(bodies[0])
		if err != nil {
			// A newer program may know this type of approval, and must then read it again.
			r.fact.Record.KnownTypes = approvalTypes
		}
		return err
	}
	return problemf("record of a kind that this follower does not know: %s", record.Kind)
}

// bodiesOf returns the envelopes that a record names, in the record's order. An element is nil if the
// entry lacks that envelope.
func (r *entryReader) bodiesOf(record attest.Record) []*attest.Envelope {
	bodies := make([]*attest.Envelope, len(record.Bodies))
	for i := range bodies {
		at := slices.IndexFunc(r.entry.Bodies, func(b *attest.Envelope) bool { return record.Brings(i, b) })
		if at >= 0 {
			bodies[i] = r.entry.Bodies[at]
		}
	}
	return bodies
}

// readPolicy reads the record of a policy. successorErr is the result of
// [policies.checkSuccessor].
func (r *entryReader) readPolicy(bodies []*attest.Envelope, successorErr error) error {
	if len(bodies) != 1 {
		return problemf("record of %d policies", len(bodies))
	}
	if successorErr != nil {
		r.fact.Record.Contradicts = errors.Is(successorErr, policy.ErrTwoPolicies)
		return problemf("%w", successorErr)
	}
	r.fact.Record.Policy = bodies[0]
	return r.f.policies.checkAgreesWithPin(bodies[0])
}

// readWithdrawal reads a withdrawal, with which an admin or a publisher stops a release or
// file. The author of a release's withdrawal must be in the policy in force or in the
// release's policy. The latter is allowed because a new policy can reach the log between
// the time when the coordinator accepts the withdrawal and the time when it logs the
// withdrawal.
func (r *entryReader) readWithdrawal(bodies []*attest.Envelope) error {
	if len(bodies) != 1 {
		return problemf("record of %d withdrawals", len(bodies))
	}
	w, err := attest.ParseWithdrawal(bodies[0].Payload)
	if err != nil {
		return problemf("%w", err)
	}
	r.fact.Record.Withdrawal = bodies[0]
	if !w.File.IsZero() {
		return r.readFileWithdrawal(bodies[0])
	}
	release, known := r.f.Release(w.Release)
	if !known {
		return problemf("withdrawal of release %s, whose opening is not in the log before it", w.Release.Short())
	}
	_, err = attest.OpenWithdrawal(bodies[0], r.f.InForce().AuthorKey)
	if err != nil {
		_, err = attest.OpenWithdrawal(bodies[0], release.Policy.AuthorKey)
	}
	if err != nil {
		return problemf("%w", err)
	}
	if w.Role == attest.RolePublisher && w.By != release.Publisher {
		return problemf("withdrawal by publisher %q of a release that another one requested", w.By)
	}
	r.fact.Record.Release = w.Release
	r.fact.Record.By = w.By
	r.fact.Record.Role = w.Role
	r.fact.Record.OnlyRelease = w.OnlyRelease
	return nil
}

// readFileWithdrawal reads the withdrawal of a file. Its author may be an admin of any
// policy so far, because earlier coordinator versions could log it after the policy that
// removed the author.
func (r *entryReader) readFileWithdrawal(body *attest.Envelope) error {
	var firstErr error
	for _, p := range r.policiesSoFar() {
		w, err := attest.OpenWithdrawal(body, p.AuthorKey)
		if err == nil {
			r.fact.Record.File = w.File
			r.fact.Record.Role = w.Role
			r.fact.Record.By = w.By
			return nil
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return problemf("%w", firstErr)
}

// approvalTypes is the number of statement types that [entryReader.readApproval] supports.
// Increase it with each new type; see [Fact.MayBeNewerApproval].
const approvalTypes = 3

// readApproval reads an approval, a statement by the admins that does one of these things:
//
//   - It lets an index list files or named packages without a decision (an exemption).
//   - It lets an index offer an earlier version again (a rollback).
//   - It lifts withdrawals, so that their files may be signed again, or it lifts items
//     that were lost in a restore.
//
// Only the admins of the policy in force count. If a new policy replaces them before their
// approval reaches the log, the new admins must sign it again.
func (r *entryReader) readApproval(body *attest.Envelope) error {
	// The statement has one of three types. Find out which by trying their parsers.
	if _, err := attest.ParseNameExemption(body.Payload); err == nil {
		return r.readNameExemption(body)
	}
	if _, err := attest.ParseRollback(body.Payload); err == nil {
		return r.readRollback(body)
	}
	admins := r.f.InForce().Admins
	a, err := attest.OpenApproval(body, admins.Keys, admins.Threshold)
	if err != nil {
		return problemf("%w", err)
	}
	if a.Kind == attest.ApprovalListing {
		r.fact.Record.Exempts = a.Digests
		r.setPeriodAndAdmins(body, attest.Period{At: a.At, Until: a.Until})
		return nil
	}
	// The only other kind is ApprovalLift.
	for _, d := range a.Digests {
		logged := r.f.state.findWithdrawal(d) != nil || r.f.state.losses.canLift(d)
		if !logged {
			return problemf("approval to lift withdrawal %s, which is not in the log before it", d.Short())
		}
	}
	r.fact.Record.Lifts = a.Digests
	return nil
}

// readNameExemption reads an approval that exempts packages by name.
func (r *entryReader) readNameExemption(body *attest.Envelope) error {
	inForce := r.f.InForce()
	x, err := attest.OpenNameExemption(body, inForce.Admins.Keys, inForce.Admins.Threshold)
	if err != nil {
		return problemf("%w", err)
	}
	if err := inForce.AdmitNameExemption(x); err != nil {
		return problemf("%w", err)
	}
	r.fact.Record.Suite = x.Suite
	r.fact.Record.Packages = x.Packages
	r.setPeriodAndAdmins(body, x.Period)
	return nil
}

// setPeriodAndAdmins stores the period of an exemption or rollback in the fact, with the
// names of the admins in force who signed body.
func (r *entryReader) setPeriodAndAdmins(body *attest.Envelope, period attest.Period) {
	r.fact.Record.At = period.At
	r.fact.Record.Until = period.Until
	for _, key := range body.SignedBy(r.f.InForce().Admins.Keys) {
		r.fact.Record.Admins = append(r.fact.Record.Admins, key.Name())
	}
}

// readComplaint reads a rebuilder's complaint that a decision left out its statement. As
// with a withdrawal, its author must be in the policy in force or in the release's policy.
// The record also contains a receipt and a statement as proof, which the follower does not
// verify.
func (r *entryReader) readComplaint(body *attest.Envelope) error {
	c, err := attest.ParseComplaint(body.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	release, known := r.f.Release(c.Release)
	if !known {
		return problemf("complaint about release %s, whose opening is not in the log before it", c.Release.Short())
	}
	_, err = attest.OpenComplaint(body, r.f.InForce().RebuilderKey)
	if err != nil {
		_, err = attest.OpenComplaint(body, release.Policy.RebuilderKey)
	}
	if err != nil {
		return problemf("%w", err)
	}
	r.fact.Record.Release = c.Release
	r.fact.Record.By = c.Rebuilder
	return nil
}

// readEquivocation reads the proof that one operator has voted for two different sets of artifacts in
// one release.
func (r *entryReader) readEquivocation(bodies []*attest.Envelope) error {
	unverified, err := attest.ParseRebuild(bodies[0].Payload)
	if err != nil {
		return problemf("%w", err)
	}
	release, known := r.f.Release(unverified.Release)
	if !known {
		return problemf("equivocation in release %s, whose opening is not in the log before it", unverified.Release.Short())
	}
	votes := make([]attest.Rebuild, len(bodies))
	operators := make([]string, len(bodies))
	for i, b := range bodies {
		votes[i], err = attest.OpenRebuild(b, release.Policy.RebuilderKey)
		if err != nil {
			return problemf("equivocation: %w", err)
		}
		member, err := release.Policy.Rebuilder(votes[i].Rebuilder)
		if err != nil {
			return problemf("equivocation: %w", err)
		}
		operators[i] = member.Operator
	}
	a, b := votes[0], votes[1]
	bothBuilt := a.Outcome == attest.Built && b.Outcome == attest.Built
	conflicting := a.Release == b.Release && bothBuilt && a.Set != b.Set
	if !conflicting || operators[0] != operators[1] {
		return problemf("equivocation: not two votes of one operator for two sets in one release")
	}
	r.fact.Record.Release = a.Release
	r.fact.Record.By = a.Rebuilder
	return nil
}
