package translog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// readRecord reads a record. Which signatures its envelopes carry is fixed by it,
// so every reader comes to the same verdict on them.
func (r *reader) readRecord() error {
	record, err := attest.ParseRecord(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	bodies := make([]*attest.Envelope, len(record.Bodies))
	for i := range bodies {
		if at := slices.IndexFunc(r.entry.Bodies, func(b *attest.Envelope) bool { return record.Brings(i, b) }); at >= 0 {
			bodies[i] = r.entry.Bodies[at]
		}
	}
	policies := r.policiesSoFar()
	var follows error // of a policy
	if record.Kind == attest.RecordPolicy && bodies[0] != nil {
		follows = r.f.policies.checkSuccessor(r.entry.Index, bodies[0])
		if errors.Is(follows, policy.ErrUnreadable) {
			return follows // whoever can read it knows another log from here on
		}
		if follows != nil && r.entry.Index == 0 {
			if err := r.f.policies.explainFirstPolicy(bodies[0]); err != nil {
				return err
			}
		}
		// A new coordinator may be the one that logs the policy it comes with.
		if p, err := policy.Parse(bodies[0].Payload); err == nil && follows == nil {
			policies = append(policies, &p)
		}
	}
	if err := r.authenticate(Kind(record.Kind), record.Coordinator, (*policy.Policy).CoordinatorKey, policies...); err != nil {
		// Whoever keeps back the policy that brings the key must not have us pass
		// over it: others who get it would not.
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
		return r.readPolicy(bodies, follows)
	case attest.RecordWithdrawal:
		return r.readWithdrawal(bodies)
	case attest.RecordEquivocation:
		return r.readEquivocation(bodies)
	case attest.RecordComplaint:
		return r.readComplaint(bodies[0])
	case attest.RecordApproval:
		return r.readApproval(bodies[0])
	}
	return problemf("record of a kind that this follower does not know: %s", record.Kind)
}

func (r *reader) readPolicy(bodies []*attest.Envelope, follows error) error {
	if len(bodies) != 1 {
		return problemf("record of %d policies", len(bodies))
	}
	if follows != nil {
		r.fact.Record.Contradicts = errors.Is(follows, policy.ErrTwoPolicies)
		return problemf("%w", follows)
	}
	r.fact.Record.Policy = bodies[0]
	return r.f.policies.checkAgreesWithPin(bodies[0])
}

// readWithdrawal reads a withdrawal. Its author must be in the policy in force, or in
// the release's: the one in force when the coordinator took it may have been
// followed by another one before the withdrawal reached the log.
func (r *reader) readWithdrawal(bodies []*attest.Envelope) error {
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
	r.fact.Record.Release, r.fact.Record.By = w.Release, w.By
	r.fact.Record.Role, r.fact.Record.OnlyRelease = w.Role, w.OnlyRelease
	return nil
}

// readFileWithdrawal reads the withdrawal of a file. Its author must be an admin in any policy
// so far: released coordinators could log it after the policy that removed the author.
func (r *reader) readFileWithdrawal(body *attest.Envelope) error {
	var first error
	for _, p := range r.policiesSoFar() {
		w, err := attest.OpenWithdrawal(body, p.AuthorKey)
		if err == nil {
			r.fact.Record.File = w.File
			r.fact.Record.Role = w.Role
			r.fact.Record.By = w.By
			return nil
		}
		first = cmp.Or(first, err)
	}
	return problemf("%w", first)
}

// readApproval reads what the admins approve. Only those of the policy in force can: one
// that a policy overtook on its way into the log is signed again.
func (r *reader) readApproval(body *attest.Envelope) error {
	admins := r.f.InForce().Admins
	a, err := attest.OpenApproval(body, admins.Keys, admins.Threshold)
	if err != nil {
		return problemf("%w", err)
	}
	if a.Kind == attest.ApprovalListing {
		r.fact.Record.Exempts = a.Digests
		r.fact.Record.At = a.At
		r.fact.Record.Until = a.Until
		for _, key := range body.SignedBy(admins.Keys) {
			r.fact.Record.Admins = append(r.fact.Record.Admins, key.Name())
		}
		return nil
	}
	for _, d := range a.Digests {
		if r.f.index.findWithdrawal(d) == nil && !r.f.index.losses.logged[d] {
			return problemf("approval to lift withdrawal %s, which is not in the log before it", d.Short())
		}
	}
	r.fact.Record.Lifts = a.Digests
	return nil
}

// readComplaint reads a complaint, by the same policies. Receipt and statement
// beside it are its proof, which is not a follower's to judge.
func (r *reader) readComplaint(body *attest.Envelope) error {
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
	r.fact.Record.Release, r.fact.Record.By = c.Release, c.Rebuilder
	return nil
}

func (r *reader) readEquivocation(bodies []*attest.Envelope) error {
	claimed, err := attest.ParseRebuild(bodies[0].Payload)
	if err != nil {
		return problemf("%w", err)
	}
	release, known := r.f.Release(claimed.Release)
	if !known {
		return problemf("equivocation in release %s, whose opening is not in the log before it", claimed.Release.Short())
	}
	votes := make([]attest.Rebuild, len(bodies))
	operators := make([]string, len(bodies))
	for i, b := range bodies {
		if votes[i], err = attest.OpenRebuild(b, release.Policy.RebuilderKey); err != nil {
			return problemf("equivocation: %w", err)
		}
		member, err := release.Policy.Rebuilder(votes[i].Rebuilder)
		if err != nil {
			return problemf("equivocation: %w", err)
		}
		operators[i] = member.Operator
	}
	a, b := votes[0], votes[1]
	if a.Release != b.Release || a.Outcome != attest.Built || b.Outcome != attest.Built || a.Set == b.Set || operators[0] != operators[1] {
		return problemf("equivocation: not two votes of one operator for two sets in one release")
	}
	r.fact.Record.Release, r.fact.Record.By = a.Release, a.Rebuilder
	return nil
}
