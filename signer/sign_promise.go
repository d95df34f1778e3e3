package signer

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
)

// notInThisLog is appended to the refusal of bytes whose promised decision is in no log
// that the signer knows.
const notInThisLog = "which is not in this log, and another signature over the same bytes is never made; " +
	"docs/operate/troubleshooting.md, \"The signer keeps another promise\", says what to do"

// errBeingSigned means that another request has promised the same bytes since this request
// read the log.
var errBeingSigned = refusal(bus.KindNotReady, "the same bytes are being signed on another decision")

// decisionToName returns the decision that the certificate's signature over the bytes with
// the digest sha512 must name. Before it signs, the signer stores that choice on disk as a
// promise, so that the same bytes never get a second, different signature.
//
// If there is a promise, decisionToName returns its decision. If there is none, or its
// decision was lost when the log was restored from a backup, it returns the log's first
// decision about these bytes under which the certificate may sign, so that all signers
// choose alike. It returns a refusal if the log lacks the decision, because a signature
// must name a decision that everybody can find.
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

// replaceLostPromises lets orders, the signatures that are about to be made, replace
// promises whose decisions a restore has lost. No evidence can show such a decision, so the
// promised bytes could otherwise never be published again.
func (s *Signer) replaceLostPromises(v ledger.View, orders []order) {
	for i, o := range orders {
		promised, given := s.promises.Given(o.certificate, o.promise.SHA512)
		if given && v.Lost(promised.Statement) {
			orders[i].promise.Replaces = promised.Statement
		}
	}
}
