package signer

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// NoteEntry is a [ledger.Observer]. It counts the signatures that this signer had begun, and that
// another one has brought into the log. The device may have made each twice, with the same bytes, and
// monitors would take one for a secret signature (docs/design/invariants.md, 11).
func (s *Signer) NoteEntry(log *translog.Follower, fact *translog.Fact, statement *attest.Envelope) {
	note := func(signer, certificate string, sha512 attest.Digest512, signatures int) {
		if _, begun := s.promises.Given(certificate, sha512); begun && signer != s.key.Name() {
			s.metrics.repeated.Add(float64(signatures))
		}
	}
	// The follower has parsed each statement, and found its decision.
	switch fact.Kind {
	case translog.KindSignatures:
		made, _ := attest.ParseSignaturesMade(statement.Payload)
		for _, one := range made.Signatures {
			note(made.Signer, made.Certificate, one.SHA512, 1)
		}
	case translog.KindIndexSigned:
		made, _ := fact.IndexSigned()
		on, _ := log.IndexDecision(made.Decision)
		note(made.Signer, made.Certificate, on.Decision.File.SHA512, len(made.Signatures))
	case translog.KindApprovedSigned:
		made, _ := fact.ApprovedSigned()
		on, _ := log.ApprovedDecision(made.Decision)
		note(made.Signer, made.Certificate, on.Approval.SHA512, 1)
	default:
	}
}
