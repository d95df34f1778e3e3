package signer

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
)

// notInThisLog ends the refusal of bytes whose promised decision is in no log that the signer knows.
const notInThisLog = "which is not in this log, and another signature over the same bytes is never made; " +
	"docs/operate/troubleshooting.md, \"The signer keeps another promise\", says what to do"

// errBeingSigned says that another request has promised the same bytes since this request read the log.
var errBeingSigned = refusal(bus.KindNotReady, "the same bytes are being signed on another decision")

// decisionToName returns the decision that a certificate's one signature over some bytes must name.
//
// If the signer has promised a decision, it is that decision. Otherwise it is the first decision about
// these bytes in the log, so that all signers choose alike. The signer refuses if the log lacks the
// promised decision, because a signature must name a decision that everybody can find.
func (s *Signer) decisionToName(v ledger.View, certificate string, sha512 attest.Digest512) (translog.Decided, error) {
	promised, given := s.promises.Given(certificate, sha512)
	if !given || v.Lost(promised.Statement) {
		first, found := v.FirstDecisionSince(sha512, certificate, s.validFrom(certificate))
		if !found {
			return translog.Decided{}, refusal(bus.KindDenied, "the log has no decision about its bytes that permits a signature by this certificate; "+againAdvice)
		}
		return first, nil
	}
	r, opened := v.Release(promised.Release)
	if !opened || r.Decision == nil || r.Decision.Statement != promised.Statement {
		return translog.Decided{}, refusal(bus.KindDenied, "its one signature by certificate %s names decision %s about release %s, %s",
			certificate, promised.Statement, promised.Release, notInThisLog)
	}
	return *r.Decision, nil
}

// usesShortForm reports whether the certificate's one signature over a, which names the decision named,
// is a short one. A promise takes precedence over the signer's setting, because the setting may have
// changed since. Without a promise, all signers with the same setting choose alike.
func (s *Signer) usesShortForm(certificate string, a attest.Artifact, named translog.Decided) bool {
	promised, given := s.promises.Given(certificate, a.SHA512)
	if given && promised.Statement == named.Statement {
		return promised.ShortForm
	}
	isHeader := a.Derivation() == attest.DeriveRPMHeader
	return isHeader && !s.shortFrom.IsZero() && named.At >= s.shortFrom
}

// replaceLostPromises lets the orders replace promises whose decisions a restore has lost. No evidence
// can show such a decision, so the promised bytes could otherwise never be published again.
func (s *Signer) replaceLostPromises(v ledger.View, orders []order) {
	for i, o := range orders {
		promised, given := s.promises.Given(o.certificate, o.promise.SHA512)
		if given && v.Lost(promised.Statement) {
			orders[i].promise.Replaces = promised.Statement
		}
	}
}
