package signer_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/ledger"
)

// decidedWork has a bench's signer decide, under a policy with a change. Sign asks whichever signer the bench has then.
type decidedWork func(t *testing.T, change func(*policy.Policy)) (b *bench, sign func() bus.SignReply)

var kindsOfWork = map[string]decidedWork{
	"release": func(t *testing.T, change func(*policy.Policy)) (*bench, func() bus.SignReply) {
		b := newBench(t, evidencetest.Options{})
		b.publishNextPolicy(t, change)
		return b, func() bus.SignReply { return b.signer.Sign(t.Context(), b.signRequest(t)) }
	},
	"index": func(t *testing.T, change func(*policy.Policy)) (*bench, func() bus.SignReply) {
		b := newIndexBench(t, attest.IndexReport, change)
		request, decision := b.decideIndex(t, b.archive.release(b.clock))
		return b.bench, func() bus.SignReply { return b.signer.SignIndex(t.Context(), request, decision.Digest()) }
	},
	"approval": func(t *testing.T, change func(*policy.Policy)) (*bench, func() bus.SignReply) {
		b := newApprovedBench(t, evidencetest.Options{})
		b.publishNextPolicy(t, change)
		x := b.NewApprovedFile()
		b.decideApproved(t, x)
		return b.bench, func() bus.SignReply { return b.askToSign(t, x) }
	},
}

func TestSignersWithTheirOwnKeysSignTheSameBytesAndExplainTheSurplus(t *testing.T) {
	for name, decide := range kindsOfWork {
		t.Run(name, func(t *testing.T) {
			second := evidencetest.P256Key(t, "signer", "second")
			b, sign := decide(t, func(p *policy.Policy) {
				p.Signers = append(slices.Clone(p.Signers), policy.Party{Key: second.VerifierKey, NATS: evidencetest.NATSUser("second")})
			})
			wantRepeated := func(who string, want int) {
				t.Helper()
				testkit.Check(t, b.ledger.Ask(t.Context(), 0, nil, func(ledger.View) error { return nil }))
				if got := b.repeated(t); got != float64(want) {
					t.Errorf("%s explains %v signatures, want %d", who, got, want)
				}
			}
			first, promises := b.Signer, b.state
			lost := sign()
			testkit.Check(t, b.book.Close())

			b.Signer = second
			b.signer = b.newSigner(t, b.Envelope)
			logged := sign()
			if lost.Error != nil || logged.Error != nil {
				t.Fatalf("the first: %v; the second: %v", lost.Error, logged.Error)
			}
			wantSameBytes(t, "by the second signer", lost.Signatures, logged.Signatures)
			b.Log.Append(t, logged.Made, second.VerifierKey)
			b.publish(t)
			wantRepeated("the second signer", 0)

			b.Signer = first
			b.state = promises
			b.restart(t)
			wantRepeated("the first signer, which died after it had signed,", len(lost.Signatures))

			b.signer = b.newSigner(t, b.Envelope)
			wantRepeated("a signer that had not begun", 0)
			wantRepeated("a signer that was frozen until now", len(sign().Signatures))
		})
	}
}
