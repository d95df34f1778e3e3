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

// errBeingSigned says that another request has promised the bytes since this one looked at the log.
var errBeingSigned = refusal(bus.KindNotReady, "the same bytes are being signed on another decision")

// naming is the decision that the one signature over some bytes names, or why
// there can be none.
type naming struct {
	decision translog.Decided
	problem  error
}

// named returns what was promised for some bytes, wherever the log would begin
// today; else, of all decisions about them, the first in the log. A promise is kept
// only while the log has its decision: a signature must name one that all can find.
func (s *Signer) named(v ledger.View, certificate string, sha512 attest.Digest512) naming {
	promised, given := s.promises.Given(certificate, sha512)
	if !given || v.Lost(promised.Statement) {
		d, decided := v.FirstDecisionSince(sha512, certificate, s.validFrom(certificate))
		if !decided {
			return naming{problem: refusal(bus.KindDenied, "the log has no decision about its bytes that permits a signature by this certificate; "+againAdvice)}
		}
		return naming{decision: d}
	}
	r, opened := v.Release(promised.Release)
	if !opened || r.Decision == nil || r.Decision.Statement != promised.Statement {
		return naming{problem: refusal(bus.KindDenied, "its one signature by certificate %s names decision %s about release %s, %s",
			certificate, promised.Statement, promised.Release, notInThisLog)}
	}
	return naming{decision: *r.Decision}
}

// replaceLostPromises lets orders replace promises whose decisions a restore has lost. No evidence could
// show such a decision, so their bytes could otherwise never be published again.
func (s *Signer) replaceLostPromises(v ledger.View, orders []order) {
	for i, o := range orders {
		if d, given := s.promises.Given(o.certificate, o.promise.SHA512); given && v.Lost(d.Statement) {
			orders[i].promise.Replaces = d.Statement
		}
	}
}
