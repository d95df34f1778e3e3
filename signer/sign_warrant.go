package signer

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/stop"
	"github.com/reprosign/reprosign/signer/ledger"
)

// warrant is the result of judging a request for signatures. Releases, indexes and approvals each
// make one by their own rules. What they have in common is checked here, for [Signer.execute].
type warrant struct {
	logged

	suite   string
	decided attest.Time
	orders  []order
	// maySign reports why a suite does not let a certificate make this kind of signature.
	maySign func(suite *policy.Suite, certificate string) error
	// stopped reports what else forbids this kind now. The log is locked meanwhile.
	stopped func(ledger.View) error
	// promisedOther is the refusal if some of the bytes are promised to another decision.
	promisedOther error
}

// logged is the decision on which a warrant rests.
type logged struct {
	stop.Decision

	late bool // its policy had ended when it was logged
	// signed says that its signatures exist, and are only given again. Keys that have merely ended
	// do not prevent that.
	signed bool
	advice error // how to get a new decision
}

// stands reports why a warrant permits no signature now.
func (s *Signer) stands(v ledger.View, w *warrant) error {
	newest, at := v.Chain().Newest(), attest.At(s.now())
	suite, err := w.Policy.Suite(w.suite)
	if err != nil {
		return err
	}
	if err := statusOf(v).inForce(suite, at); err != nil {
		return err
	}
	if w.decided > at.Add(MaxClockSkew) {
		return refusal(bus.KindNotReady, "decision is from %v, which is later than the signer's clock (%v)", w.decided, at)
	}
	if err := w.counts(newest); err != nil {
		return err
	}
	if err := w.stopped(v); err != nil {
		return err
	}
	for _, o := range w.orders {
		if err := w.names(newest, o.certificate); err != nil {
			return err
		}
		// The signature has the time of its decision, and its users need a certificate that is valid now.
		until := max(at, o.created)
		if w.signed {
			until = o.created
		}
		if err := s.valid(o.certificate, o.created, until); err != nil {
			return err
		}
	}
	return nil
}

// names refuses a certificate unless both the decision's policy and the newest one name it.
func (w *warrant) names(newest *policy.Version, certificate string) error {
	for _, v := range []*policy.Version{w.Policy, newest} {
		suite, err := v.Suite(w.suite)
		if err == nil {
			err = w.maySign(suite, certificate)
		}
		if err != nil {
			return refusal(bus.KindDenied, "policy %d: %w", v.Serial, err)
		}
	}
	return nil
}

// counts reports why the newest policy leaves nothing of a decision. That its own policy has ended
// is no reason: each renewal would strand what waits between decision and signature.
func (d logged) counts(newest *policy.Version) error {
	err := d.Stolen(newest)
	if err == nil && !d.signed {
		err = d.outdated(newest)
	}
	if err != nil {
		return refusal(bus.KindDenied, "%w; %w", err, d.advice)
	}
	return nil
}

// outdated refuses a late decision, and one by a statement key or in a log that the newest policy
// no longer has.
func (d logged) outdated(newest *policy.Version) error {
	then, err := d.Policy.SignerKey(d.Signer)
	if err != nil {
		return err
	}
	switch now, err := newest.SignerKey(d.Signer); {
	case err != nil || now.Fingerprint() != then.Fingerprint():
		return fmt.Errorf("statement key of %q is not trusted any more by policy %d", d.Signer, newest.Serial)
	case newest.Log.Key.Fingerprint() != d.Policy.Log.Key.Fingerprint():
		return fmt.Errorf("log of policy %d is not the log of policy %d", d.Policy.Serial, newest.Serial)
	case d.late:
		return fmt.Errorf("the decision was logged after its policy %d had ended", d.Policy.Serial)
	}
	return nil
}
