package monitor

import (
	"context"
	"errors"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
)

// pendingFor returns the decision whose evidence a fact creates or extends. A release has evidence when it is
// decided, an index or an approval only when it is signed.
func (a *auditor) pendingFor(fact *translog.Fact) (pending, bool) {
	if fact.Decision != nil {
		return pending{subject: subject{Release: fact.Decision.Release}}, fact.Problem == ""
	}
	on, made := signaturesOf(fact)
	if made.Count == 0 || a.checkAllowed(fact) != nil {
		return pending{}, false
	}
	return pending{subject: on, Signed: true, Signatures: []signatures{made}}, true
}

// checkEvidence verifies the evidence of a decision, and compares it with the log. Errors are for
// [auditor.evidenceAlarm], unless they wrap [ErrUnreachable].
//
// What the witnesses saw too late, or the admins withdrew, was decided all the same
// and had to follow from its votes. That nothing comes of it is lawful.
func (a *auditor) checkEvidence(ctx context.Context, p pending) error {
	d, err := a.decision(p.subject)
	if err != nil {
		return err
	}
	f, err := a.log.wholeEvidence(ctx, d.evidence)
	switch {
	case err != nil:
		return err
	case f.Decision != d.statement:
		return errors.New("the evidence is about another decision")
	case f.LogIndex != d.entry:
		return errOtherThanLogged
	}
	verify := f.Verify
	if p.Signed {
		verify = f.VerifyInTime
	}
	if err := verify(a.trustFor(f, d.policy)); err != nil {
		return err
	}
	if err := checkLoggedSignatures(f, p.Signatures); err != nil {
		return err
	}
	return a.checkStolen(f, d)
}

// trustFor is what evidence is held against: the decision's own
// policy, which the log's chain of policies holds, so that old releases verify as
// well as those under the pinned policy. Signatures that were made on an earlier
// decision name the log of that one, which had another origin if it has ended
// since: then it begins with the oldest policy in the evidence that the log holds,
// and the witnesses are the release's own all the same.
func (a *auditor) trustFor(f *evidencefile.File, own *policy.Version) evidence.Trust {
	t := evidence.Trust{Policy: own.Envelope, Witnesses: a.trust.Witnesses}
	if f.Release == nil || len(f.Release.Earlier) == 0 {
		return t
	}
	if t.Witnesses.IsZero() {
		t.Witnesses = own.Witnesses
	}
	for _, e := range f.Release.Policies {
		v, known := a.follower.Chain().ByDigest(e.Digest())
		if known && v.Serial < own.Serial && (!t.Witnesses.IsZero() || v.Witnesses.IsZero()) {
			t.Policy = v.Envelope
			break
		}
	}
	return t
}

// evidenceAlarm turns an error of [auditor.checkEvidence] into an alarm. One of the kind [MissingEvidence] is
// for the caller to wait with, since other evidence can end it.
func (a *auditor) evidenceAlarm(p pending, err error) Alarm {
	d, unknown := a.decision(p.subject)
	if unknown != nil {
		return alarm(MissingEvidence, p.cause(), "%v", unknown)
	}
	state := "decided"
	if p.Signed {
		state = "signed"
	}
	switch {
	case errors.Is(err, ErrMissing), errors.Is(err, ErrUnreachable), errors.Is(err, context.Canceled):
		return d.alarm(MissingEvidence, "%s is %s, but its evidence is not served", d.name, state)
	case errors.Is(err, errStolenBefore):
		return d.alarm(SignedAfterStop, "%s: %v", d.name, err)
	case errors.Is(err, evidence.ErrUnsigned):
		return d.alarm(MissingEvidence, "%s is signed, but the served evidence lacks the signatures", d.name)
	case errors.Is(err, openpgp.ErrNotValidThen):
		return d.alarm(LoneSignature, "%s is signed, but its certificate was not valid: %v", d.name, err)
	case errors.Is(err, policy.ErrTooLate), errors.Is(err, policy.ErrApprovalEnded), p.Signed && errors.Is(err, policy.ErrNotInForce):
		return d.alarm(LoneSignature, "%s is signed, but its decision does not count: %v", d.name, err)
	case !p.Release.IsZero(): // only its evidence has the votes; the others were judged by their log entries
		return d.alarm(LoneDecision, "decision on %s: %v", d.name, err)
	}
	return d.alarm(MissingEvidence, "%s is signed, but its evidence does not verify: %v", d.name, err)
}
