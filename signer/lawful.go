package signer

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// mayDecide refuses decisions under any other policy than the newest: who may
// vote or request is what the admins say now. And a release is decided once.
func (m *recollection) mayDecide(own attest.SigningKey) error {
	newest := m.newest
	if newest.Digest != m.Policy.Digest {
		return refusal(bus.KindDenied, "policy %d is superseded by policy %d; open the release again", m.Policy.Serial, newest.Serial)
	}
	if err := mayState(own, newest); err != nil {
		return err
	}
	if d := m.Decision; d != nil {
		return refusal(bus.KindDenied, "release %s is decided already, at log entry %d", d.Release.Short(), d.Index)
	}
	return nil
}

// mayState refuses a statement key that a policy does not list.
func mayState(own attest.SigningKey, v *policy.Version) error {
	if key, err := v.SignerKey(own.Name()); err != nil || key.Fingerprint() != own.Fingerprint() {
		return refusal(bus.KindUnavailable, "statement key %q of this signer is not in policy %d", own.Name(), v.Serial)
	}
	return nil
}

// maySign refuses signatures that the newest policy no longer allows. A
// decision logged before its policy ended stays good as long as its
// statement key, its log and its certificate are still trusted: otherwise a
// harmless new policy would strand every release between decision and signature.
func (m *recollection) maySign(d attest.Decision, certificate string) error {
	under, newest := m.Policy, m.newest
	if m.Decision.Late {
		return refusal(bus.KindDenied, "the decision was logged after its policy %d had ended; request the release again", under.Serial)
	}
	if err := stillTrusted(d.Signer, under, newest); err != nil {
		return err
	}
	for _, v := range []*policy.Version{under, newest} {
		rules, err := v.Suite(m.Suite)
		if err != nil {
			return refusal(bus.KindDenied, "policy %d: %w", v.Serial, err)
		}
		if err := rules.MaySign(certificate); err != nil {
			return refusal(bus.KindDenied, "policy %d: %w", v.Serial, err)
		}
	}
	return nil
}

// stillTrusted refuses a decision by a statement key, or in a log, that the newest
// policy no longer has.
func stillTrusted(signer string, under, newest *policy.Version) error {
	then, err := under.SignerKey(signer)
	if err != nil {
		return err
	}
	now, err := newest.SignerKey(signer)
	if err != nil || now.Fingerprint() != then.Fingerprint() {
		return refusal(bus.KindDenied, "statement key of %q is not trusted any more by policy %d", signer, newest.Serial)
	}
	if newest.Log.Key.Fingerprint() != under.Log.Key.Fingerprint() {
		return refusal(bus.KindDenied, "log of policy %d is not the log of policy %d", under.Serial, newest.Serial)
	}
	return nil
}
