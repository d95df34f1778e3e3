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

// pendingFor returns the decision whose evidence must be checked because of fact, the
// summary of a log entry. It returns false if there is none, or if the entry is invalid or
// its signatures are not allowed. A release has evidence once it is decided, an index or an
// approval only once it is signed.
func (a *auditor) pendingFor(fact *translog.Fact) (pending, bool) {
	if fact.Decision != nil {
		return pending{subject: subject{Release: fact.Decision.Release}}, fact.Problem == ""
	}
	decision, logged := signaturesOf(fact)
	if logged.Count == 0 || a.checkAllowed(fact) != nil {
		return pending{}, false
	}
	return pending{subject: decision, Signed: true, Signatures: []signatures{logged}}, true
}

// checkEvidence fetches and verifies the evidence of p, and compares it with the log. Pass
// its errors to [auditor.evidenceAlarm], unless they wrap [ErrUnreachable].
//
// If the log's witnesses saw a decision about a release too late, that is a violation only
// once the release is signed. An unsigned decision must still follow from its votes.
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

// trustFor returns the trust against which the evidence f is verified. own is the
// decision's policy, from the log's chain. Normally trustFor pins that policy, so that
// releases from before the monitor's pinned policy verify too.
//
// A release can reuse signatures that were made for an earlier decision. These refer to the
// log of that decision, which had another origin (name) if it has ended since. For such
// evidence, trustFor pins an older policy instead, if the evidence has a suitable one. It
// takes the first that is in the log's chain and leaves the release's witnesses unchanged.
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
		// If t names no witnesses, those of the pinned policy apply. So for a release
		// without witnesses, skip the policies that have some.
		if known && v.Serial < own.Serial && (!t.Witnesses.IsZero() || v.Witnesses.IsZero()) {
			t.Policy = v.Envelope
			break
		}
	}
	return t
}

// evidenceAlarm converts an error of [auditor.checkEvidence] into an alarm. The caller
// should delay an alarm of the kind [MissingEvidence], because the right evidence may still
// be served.
func (a *auditor) evidenceAlarm(p pending, err error) Alarm {
	d, lookupErr := a.decision(p.subject)
	if lookupErr != nil {
		return alarm(MissingEvidence, p.cause(), "%v", lookupErr)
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
	// Only a release's evidence has votes. Other decisions were already checked from their
	// log entries.
	case !p.Release.IsZero():
		return d.alarm(LoneDecision, "decision on %s: %v", d.name, err)
	}
	return d.alarm(MissingEvidence, "%s is signed, but its evidence does not verify: %v", d.name, err)
}
