package signer

import (
	"slices"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/rpmswitch"
	"github.com/reprosign/reprosign/signer/ledger"
)

// shortSwitch holds the time from which decisions get short signatures for rpm headers.
// Old versions of rpm reject the long form, and a signature is final, so no new header is
// decided before that time. A shortSwitch is safe for concurrent use.
type shortSwitch struct {
	state string // see Config.State

	mu   sync.Mutex
	from attest.Time // zero until it is set or chosen
}

// newShortSwitch returns a switch at the time of the setting, or else at the time that the
// signer has stored.
func newShortSwitch(c Config) (*shortSwitch, error) {
	if !c.ShortRPMSignaturesFrom.IsZero() || c.State == "" {
		return &shortSwitch{state: c.State, from: c.ShortRPMSignaturesFrom}, nil
	}
	from, err := rpmswitch.Read(c.State)
	return &shortSwitch{state: c.State, from: from}, err
}

// ShortRPMSignaturesFrom returns the time from which decisions get short signatures for rpm
// headers, or zero if the signer has no such time yet.
func (s *Signer) ShortRPMSignaturesFrom() attest.Time {
	s.short.mu.Lock()
	defer s.short.mu.Unlock()
	return s.short.from
}

// require returns a refusal unless a header that is decided at the time at gets a short
// signature. If there is no switch time yet, the only signer of the policy newest switches
// at that time. Several signers must get the same time from their admins, or they could
// sign one header in both forms.
func (w *shortSwitch) require(newest *policy.Version, at attest.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case at < w.from:
		return refusal(bus.KindNotReady, "new rpm packages wait until %v, when the signers switch to short signatures", w.from)
	case !w.from.IsZero():
		return nil
	case len(newest.Signers) > 1:
		return refusal(bus.KindNotReady, "new rpm packages wait until all signers switch to short signatures; an admin must %s",
			rpmswitch.Step(rpmswitch.Suggest(at.Time()).String()))
	}
	if w.state != "" {
		if err := rpmswitch.Write(w.state, at); err != nil {
			return refusal(bus.KindUnavailable, "%w", err)
		}
	}
	w.from = at
	return nil
}

func isRPMHeader(a attest.Artifact) bool { return a.Derivation() == attest.DeriveRPMHeader }

// hasNewRPMHeader reports whether a decision on artifacts would be the first about an rpm
// header for one of the certificates of the release r, and so determine the form of a
// signature. A rebuild of a decided package has no new header.
func (s *Signer) hasNewRPMHeader(v ledger.View, r translog.Release, artifacts attest.Artifacts) bool {
	suite, err := r.Policy.Suite(r.Suite)
	if err != nil {
		return false // the case is refused anyway
	}
	return slices.ContainsFunc(artifacts, func(a attest.Artifact) bool {
		return isRPMHeader(a) && slices.ContainsFunc(suite.Certificates, func(c policy.Certificate) bool {
			if c.Use != policy.UseArtifacts {
				return false
			}
			_, isDecided := v.FirstDecisionSince(a.SHA512, c.Fingerprint, s.validFrom(c.Fingerprint))
			return !isDecided
		})
	})
}

// usesShortForm reports whether the certificate's signature over a has the short form, with
// fewer notations so that old versions of rpm accept it. Only rpm headers get that form.
//
// named is the decision that the signature names. A promise of that decision takes
// precedence over the switch time, because the setting may have changed since. Without a
// promise, the choice depends on the decision's time, so that all signers with the same
// setting choose alike.
//
// It returns a refusal if this signer has no switch time, and the decision is not signed
// yet and may come from another signer that has one.
func (s *Signer) usesShortForm(v ledger.View, certificate string, a attest.Artifact, named translog.Decided) (bool, error) {
	promised, given := s.promises.Given(certificate, a.SHA512)
	if given && promised.Statement == named.Statement {
		return promised.ShortForm, nil
	}
	if !isRPMHeader(a) {
		return false, nil
	}
	if from := s.ShortRPMSignaturesFrom(); !from.IsZero() {
		return named.At >= from, nil
	}
	if len(v.Chain().Newest().Signers) > 1 && !v.HasSignatures(named.Release, certificate) {
		return false, refusal(bus.KindNotReady, "this signer has no time for the switch to short rpm signatures; "+
			"reprosign doctor prints the line for its signer.toml")
	}
	return false, nil
}
