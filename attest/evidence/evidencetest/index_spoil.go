package evidencetest

import (
	"bytes"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// IndexSpoil is a test case for evidence of a repository index with exactly one defect.
type IndexSpoil struct {
	Name  string
	World Options // options of the test [World]; the index format defaults to apt
	// Before, if set, modifies the index before it is sealed, logged and signed.
	Before func(tb testing.TB, x *Index)
	// After, if set, modifies the finished bundle.
	After func(tb testing.TB, x *Index, b *evidence.IndexBundle)
	Step  string // name of the verification step that must fail
	Why   string // text that the error must contain

	holders [2]string // if set, the policy has two index certificates, and these holders sign
}

// Make returns the bundle with the defect, and the trusted policy to verify it with.
func (s IndexSpoil) Make(tb testing.TB) (*evidence.IndexBundle, evidence.Trust) {
	tb.Helper()
	if s.World.Index == "" {
		s.World.Index = policy.IndexApt
	}
	if s.holders[0] != "" {
		s.World.Change = AddNext(tb)
	}
	x := New(tb, s.World).NewIndex()
	if s.holders[0] != "" {
		x.Holder, x.SecondHolder = s.holders[0], s.holders[1]
	}
	trust := evidence.Trust{Policy: x.World.Envelope}
	if s.Before != nil {
		s.Before(tb, x)
	}
	b := x.Sign(tb).Bundle(tb)
	if s.After != nil {
		s.After(tb, x, b)
	}
	return b, trust
}

func withIndexRule(rule attest.IndexRule) Options {
	return Options{Change: func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = rule }}
}

// changeDecision returns a Before function that modifies only the decision.
func changeDecision(change func(d *attest.IndexDecision)) func(testing.TB, *Index) {
	return func(_ testing.TB, x *Index) { change(&x.Decision) }
}

// IndexSpoils returns the test cases that every implementation of the verifier must refuse.
//
// They start from [World.NewIndex], whose decision counts 1893 packages, 412 of them
// covered by a logged decision. For apt, signature 0 is the one in InRelease, and signature
// 1 is Release.gpg.
func IndexSpoils() []IndexSpoil {
	week := Options{Change: func(p *policy.Policy) { p.Suites[0].Indexes[0].Validity = 7 * day }}
	both := [2]string{IndexName, NextHolder}
	return []IndexSpoil{
		{Name: "no signature", Step: "bundle", Why: "no signature", After: func(_ testing.TB, _ *Index, b *evidence.IndexBundle) { b.Signatures = nil }},
		{Name: "one signature twice", Step: "bundle", Why: "listed twice", After: func(_ testing.TB, _ *Index, b *evidence.IndexBundle) {
			b.Signatures = append(b.Signatures, b.Signatures[1])
		}},
		{Name: "another policy", Step: "policy chain", Why: "does not end with policy 1", After: func(tb testing.TB, x *Index, b *evidence.IndexBundle) {
			renew(tb, x.World)
			b.Policies = append(b.Policies, x.World.Envelope)
		}},
		{Name: "request by a publisher whom the index does not list", Step: "request", Why: "may not request index", World: Options{Change: func(p *policy.Policy) {
			key, err := attest.NewSigningKey("another", Ed25519("publisher another"))
			if err != nil {
				panic(err)
			}
			other := p.Publishers[0]
			other.Key, other.NATS = key.VerifierKey, NATSUser("another")
			p.Publishers = append([]policy.Publisher{other}, p.Publishers...)
		}}, Before: func(tb testing.TB, x *Index) {
			x.Publisher = Ed25519Key(tb, "publisher", "another")
			x.Request.Publisher = "another"
		}},
		{Name: "request signed by somebody else", Step: "request", Why: "signature", Before: func(tb testing.TB, x *Index) {
			x.Publisher = Ed25519Key(tb, "mallory", "publisher")
		}},
		{Name: "request for an index that the policy does not have", Step: "request", Why: "not in the policy", Before: func(_ testing.TB, x *Index) {
			x.Request.Index, x.Decision.Index = "other", "other"
		}},
		{Name: "decision by somebody else", Step: "decision in the log", Why: "signature", Before: func(tb testing.TB, x *Index) {
			x.Signer = P256Key(tb, "mallory", "signer")
		}},
		{Name: "decision about another request", Step: "decision in the log", Why: "another request", Before: changeDecision(func(d *attest.IndexDecision) {
			d.Request = attest.Digest{1}
		})},
		{Name: "decision about other bytes", Step: "decision in the log", Why: "other bytes", Before: changeDecision(func(d *attest.IndexDecision) { d.File.SHA512[0] ^= 1 })},
		{Name: "decision with another serial", Step: "decision in the log", Why: "names policy 2", Before: changeDecision(func(d *attest.IndexDecision) { d.PolicySerial = 2 })},
		{Name: "decision in another log", Step: "decision in the log", Why: "checkpoint", After: func(tb testing.TB, x *Index, b *evidence.IndexBundle) {
			log := newForeignLog(tb)
			log.Append(tb, x.SealedDecision, x.Signer.VerifierKey)
			var err error
			if b.Decision, err = evidence.NewSigstore(x.SealedDecision, x.Signer.VerifierKey, log.Key.VerifierKey, log.Prove(tb, 0)); err != nil {
				tb.Fatal(err)
			}
		}},
		{Name: "decision that one witness saw", World: Options{Witnesses: 3}, Step: "decision in the log", Why: "1 of 2", Before: func(_ testing.TB, x *Index) {
			x.World.Log.Witnesses = x.World.Witnesses[:1]
		}},
		{Name: "decision after the policy's end", Step: "policy in force", Why: "expired", Before: changeDecision(func(d *attest.IndexDecision) { d.Decided = Expires })},
		{Name: "decision seen after the policy's end", World: Options{Witnesses: 3}, Step: "policy in force", Why: "witnesses saw", Before: func(_ testing.TB, x *Index) {
			x.World.Log.Now = Expires
		}},
		{Name: "looser rule than the policy's", World: withIndexRule(attest.IndexNew), Step: "rule", Why: "the policy says new", Before: changeDecision(func(d *attest.IndexDecision) {
			d.Rule = attest.IndexReport
		})},
		{Name: "uncovered packages by rule new", World: withIndexRule(attest.IndexNew), Step: "rule", Why: "1 of 1893", Before: changeDecision(func(d *attest.IndexDecision) {
			d.Previous, d.Counts.Exempt, d.Counts.Kept = attest.Digest{1}, 80, 1400
		})},
		{Name: "kept packages by rule all", World: withIndexRule(attest.IndexAll), Step: "rule", Why: "1 of 1893", Before: changeDecision(func(d *attest.IndexDecision) {
			d.Previous, d.Counts.Exempt, d.Counts.Kept = attest.Digest{1}, 1480, 1
		})},
		{Name: "kept packages in the first index", Step: "rule", Why: "first one", Before: changeDecision(func(d *attest.IndexDecision) { d.Counts.Kept = 1 })},
		{Name: "uncompared packages without relations", Step: "rule", Why: "compares no relations", Before: changeDecision(func(d *attest.IndexDecision) { d.Counts.Uncompared = 1 })},
		{Name: "no date", Step: "dates", Why: "no Date", Before: changeDecision(func(d *attest.IndexDecision) { d.Date, d.ValidUntil = 0, 0 })},
		{Name: "date in the future", Step: "dates", Why: "after the signer's clock", Before: changeDecision(func(d *attest.IndexDecision) { d.Date = d.Decided + 301 })},
		{Name: "no end", World: week, Step: "dates", Why: "no Valid-Until", Before: changeDecision(func(d *attest.IndexDecision) { d.ValidUntil = 0 })},
		{Name: "late end", World: week, Step: "dates", Why: "the policy allows", Before: changeDecision(func(d *attest.IndexDecision) { d.ValidUntil = d.Date + 7*day + 1 })},
		{Name: "end after more than a year", Step: "dates", Why: "at most 366 days", Before: changeDecision(func(d *attest.IndexDecision) { d.ValidUntil = d.Date + 366*day + 1 })},
		{Name: "database with a date", World: Options{Index: policy.IndexPacman}, Step: "dates", Why: "has no dates", Before: changeDecision(func(d *attest.IndexDecision) {
			d.Date = d.Decided
		})},
		{Name: "certificate of the packages", Step: "certificate", Why: "is signed by certificate", Before: func(_ testing.TB, x *Index) { x.Holder = Suite }},
		{Name: "armored certificate", Step: "certificate", Why: "armored", After: func(tb testing.TB, x *Index, b *evidence.IndexBundle) {
			b.Certificate = Certify(tb, x.Holder).Armor()
		}},
		{Name: "Release.gpg alone", Step: "signatures", Why: "index for apt", After: func(_ testing.TB, _ *Index, b *evidence.IndexBundle) { b.Signatures = b.Signatures[1:] }},
		{Name: "signature of a text over a database", World: Options{Index: policy.IndexPacman}, Step: "signatures", Why: "index for pacman", After: func(_ testing.TB, _ *Index, b *evidence.IndexBundle) {
			b.Signatures[0].Kind = attest.Cleartext
		}},
		{Name: "signature of another kind than it is called", Step: "signatures", Why: "type 0x00", After: func(_ testing.TB, _ *Index, b *evidence.IndexBundle) {
			b.Signatures[0].Signature = b.Signatures[1].Signature
		}},
		{Name: "signature by another key", Step: "signatures", Why: "is by", After: func(tb testing.TB, x *Index, b *evidence.IndexBundle) {
			other := *x
			other.Holder = Suite
			other.Sign(tb)
			b.Signatures[1] = other.Signatures[1]
		}},
		{Name: "signature on another decision", Step: "signatures", Why: "do not name this decision", After: func(tb testing.TB, x *Index, b *evidence.IndexBundle) {
			other := *x
			other.Decision.Counts.Covered++
			other.Sign(tb)
			b.Signatures[0] = other.Signatures[0]
		}},
		{Name: "second certificate that the policy does not name", Step: "certificate", Why: "not by", Before: func(_ testing.TB, x *Index) { x.SecondHolder = NextHolder }},
		{Name: "one certificate twice", holders: [2]string{IndexName, IndexName}, Step: "certificate", Why: "listed twice"},
		{Name: "certificates in another order", holders: [2]string{NextHolder, IndexName}, Step: "certificate", Why: "out of order"},
		{Name: "two certificates for pacman", World: Options{Index: policy.IndexPacman}, holders: both, Step: "certificate", Why: "by one certificate"},
		{Name: "second certificate with the signatures of the first", holders: both, Step: "signatures", Why: "is by", After: func(_ testing.TB, _ *Index, b *evidence.IndexBundle) {
			b.Second.Signatures = b.Signatures
		}},
		{Name: "second certificate without InRelease", holders: both, Step: "signatures", Why: "index for apt", After: func(_ testing.TB, _ *Index, b *evidence.IndexBundle) {
			b.Second.Signatures = b.Second.Signatures[1:]
		}},
		{Name: "spoiled proof", Step: "decision in the log", Why: "checkpoint", After: func(_ testing.TB, _ *Index, b *evidence.IndexBundle) {
			note := &b.Decision.Material.Entries[0].InclusionProof.Checkpoint.Envelope
			*note = string(bytes.Replace([]byte(*note), []byte("\n1\n"), []byte("\n2\n"), 1))
		}},
	}
}
