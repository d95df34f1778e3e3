package signer

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/signer/ledger"
)

// warrant is a verified request for signatures: the logged decision that permits them, and
// an [order] that describes each signature. Releases, indexes and approvals each create a
// warrant by their own rules. This file has the checks that apply to all three.
// [Signer.execute] runs them.
type warrant struct {
	loggedDecision

	suite string
	// decided is the time of the decision.
	decided attest.Time
	orders  []order
	// checkMaySign refuses a certificate unless the suite lets it make this kind of signature.
	checkMaySign func(suite *policy.Suite, certificate string) error
	// checkNotStopped refuses for reasons that are specific to releases, indexes or
	// approvals, such as the withdrawal of a release. The ledger (the signer's copy of the
	// log) is locked while it runs.
	checkNotStopped func(ledger.View) error
	// promisedOther is the refusal to return if the signer has already bound some of the
	// bytes to another decision, by a promise on disk.
	promisedOther error
}

// loggedDecision describes the decision in the log on which a warrant rests.
type loggedDecision struct {
	blocked.Decision

	// late is true if the decision's policy had already ended when the decision entered the log.
	late bool
	// signed is true for an approval whose signature exists and was promised by this
	// signer, so that the signer only repeats it. It may do so after the certificate has
	// expired or the statement key has left the policy, but not if the decision depends on
	// a stolen key.
	signed bool
	// advice tells the reader of a refusal how to get a new decision.
	advice error
}

// checkWarrant returns a refusal unless w still permits all of its signatures, according to
// the log in v and the signer's current time. It does not check again whether an approval
// has expired. The ledger must be locked.
func (s *Signer) checkWarrant(v ledger.View, w *warrant) error {
	newest := v.Chain().Newest()
	now := attest.At(s.now())
	suite, err := w.Policy.Suite(w.suite)
	if err != nil {
		return err
	}
	if err := statusOf(v).checkInForce(suite, now); err != nil {
		return err
	}
	if w.decided > now.Add(MaxClockSkew) {
		return refusal(bus.KindNotReady, "decision is from %v, which is later than the signer's clock (%v)", w.decided, now)
	}
	if err := w.checkDecision(newest); err != nil {
		return err
	}
	if err := w.checkNotStopped(v); err != nil {
		return err
	}
	for _, o := range w.orders {
		if err := w.checkCertificate(newest, o.certificate); err != nil {
			return err
		}
		// A signature carries the time of its decision, so the certificate must have been valid then.
		// A new signature is of use only if the certificate is also valid now.
		until := max(now, o.created)
		if w.signed {
			until = o.created
		}
		if err := s.checkValid(o.certificate, o.created, until); err != nil {
			return err
		}
	}
	return nil
}

// checkCertificate refuses a certificate unless w.checkMaySign accepts it under both the
// decision's policy and the newest policy.
func (w *warrant) checkCertificate(newest *policy.Version, certificate string) error {
	for _, version := range []*policy.Version{w.Policy, newest} {
		suite, err := version.Suite(w.suite)
		if err != nil {
			return refusal(bus.KindDenied, "policy %d: %w", version.Serial, err)
		}
		if err := w.checkMaySign(suite, certificate); err != nil {
			return refusal(bus.KindDenied, "policy %d: %w", version.Serial, err)
		}
	}
	return nil
}

// checkDecision returns a refusal if the decision depends on a key that the newest policy
// declares stolen. It leaves the keys of rebuilders and approvers to
// [warrant].checkNotStopped. Unless d.signed is set, it also applies checkNotOutdated.
//
// It does not refuse a decision that was logged in time merely because its policy has since
// ended. Otherwise each renewal of the policy would strand every release that is decided
// but not yet signed.
func (d loggedDecision) checkDecision(newest *policy.Version) error {
	if err := d.CheckNotStolen(newest); err != nil {
		return refusal(bus.KindDenied, "%w; %w", err, d.advice)
	}
	if d.signed {
		return nil
	}
	if err := d.checkNotOutdated(newest); err != nil {
		return refusal(bus.KindDenied, "%w; %w", err, d.advice)
	}
	return nil
}

// checkNotOutdated refuses a decision that was logged late, or whose statement key or log key the
// newest policy has replaced.
func (d loggedDecision) checkNotOutdated(newest *policy.Version) error {
	keyThen, err := d.Policy.SignerKey(d.Signer)
	if err != nil {
		return err
	}
	keyNow, err := newest.SignerKey(d.Signer)
	if err != nil || keyNow.Fingerprint() != keyThen.Fingerprint() {
		return fmt.Errorf("statement key of %q is not trusted any more by policy %d", d.Signer, newest.Serial)
	}
	if newest.Log.Key.Fingerprint() != d.Policy.Log.Key.Fingerprint() {
		return fmt.Errorf("log of policy %d is not the log of policy %d", d.Policy.Serial, newest.Serial)
	}
	if d.late {
		return fmt.Errorf("the decision was logged after its policy %d had ended", d.Policy.Serial)
	}
	return nil
}
