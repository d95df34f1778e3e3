package signer

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// NoteEntry implements [ledger.Observer]. It detects that another signer has overtaken this
// one: the log entry reports that signer's signature over bytes for which this signer has a
// promise, the record that it stores just before it signs. The signing device may then have
// made the same signature twice, while the log reports it once. NoteEntry adds it to the
// metric of repeated signatures. Otherwise monitors, which compare the device's count with
// the log, would take the extra signature for one that was made in secret
// (docs/design/invariants.md, 11).
func (s *Signer) NoteEntry(log *translog.Follower, fact *translog.Fact, statement *attest.Envelope) {
	countIfOvertaken := func(signer, certificate string, sha512 attest.Digest512, signatures int) {
		_, promised := s.promises.Given(certificate, sha512)
		if promised && signer != s.key.Name() {
			s.metrics.repeated.Add(float64(signatures))
		}
	}
	// The follower has already parsed the statement and found its decision, so the calls below cannot fail.
	switch fact.Kind {
	case translog.KindSignatures:
		made, _ := attest.ParseSignaturesMade(statement.Payload)
		for _, one := range made.Signatures {
			countIfOvertaken(made.Signer, made.Certificate, one.SHA512, 1)
		}
	case translog.KindIndexSigned:
		made, _ := fact.IndexSigned()
		decided, _ := log.IndexDecision(made.Decision)
		countIfOvertaken(made.Signer, made.Certificate, decided.Decision.File.SHA512, len(made.Signatures))
	case translog.KindApprovedSigned:
		made, _ := fact.ApprovedSigned()
		decided, _ := log.ApprovedDecision(made.Decision)
		countIfOvertaken(made.Signer, made.Certificate, decided.Approval.SHA512, 1)
	default:
	}
}
