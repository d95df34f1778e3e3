//go:build e2e

package sequencer_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EANewPolicyChangesTheLogsKeyItsOriginAndItsWitnesses(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, origin string
		pinned       bool
	}{
		{"next key, same origin", evidencetest.Origin, false},
		{"next log", "log2.example.org", false},
		{"next log, pinned", "log2.example.org", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			pinned := test.pinned
			next := evidencetest.Ed25519Key(t, "the next log key of", test.origin)
			w := newWitnessedLog(t, 0)
			key := evidencetest.WitnessKey(t, "late.example.net")
			late := w.serve(t, key, next)
			writer := w.writer
			p := &policyStore{Writer: writer, all: []*attest.Envelope{w.Envelope}}
			q, err := sequencer.Open(sequencer.Config{
				Store: p, Key: w.Log.Key, Trust: w.trust, Witnesses: w.endpoints,
				KeyOf: func(want attest.VerifierKey) (attest.SigningKey, error) {
					if want.String() != next.String() {
						return attest.SigningKey{}, errFault
					}
					return next, nil
				},
			})
			testkit.Check(t, err)
			c := connect(t, w.dsn)
			addLeaves(t, c, "before", 300)
			testkit.Check(t, q.Drain(t.Context()))
			first := w.trust.Newest()

			second := w.Policy
			second.Serial, second.Previous = 2, first.Digest
			second.Log = policy.Log{Key: next.VerifierKey, Origin: test.origin, Operator: "log-operator"}
			second.Witnesses = policy.Witnesses{Quorum: 1, Keys: []policy.Witness{{Key: key.VerifierKey, Operator: "late"}}}
			p.all = append(p.all, w.Seal(t, second))
			addLeaves(t, c, "the entry of the policy", 1)
			if pinned {
				// A process that is started with the new policy, before anything came under a checkpoint of it.
				w.trust, err = policy.Pin(p.all[1])
				testkit.Check(t, err)
				q, err = sequencer.Open(sequencer.Config{Store: p, Key: next, Trust: w.trust, Witnesses: w.endpoints})
				testkit.Check(t, err)
			}
			drain(t, q)
			if serial := w.trust.Newest().Serial; serial != 2 {
				t.Fatalf("policy %d is in force", serial)
			}
			_, note, err := writer.Checkpoint(t.Context())
			testkit.Check(t, err)
			if c, err := translog.OpenCheckpoint(note, next.VerifierKey); err != nil || c.Origin != test.origin || c.Size != 301 {
				t.Errorf("newest checkpoint: %v, %v", c, err)
			}
			if late.requests.Load() == 0 {
				t.Error("the witness of the new policy was never asked")
			}
			// Either policy's readers get a proof that they accept.
			for _, v := range []*policy.Version{first, w.trust.Newest()} {
				proof, err := q.Proof(t.Context(), 7, v)
				testkit.Check(t, err)
				if _, err := proof.Verify([]byte("before 7"), v.Log.Key); err != nil {
					t.Errorf("policy %d: %v", v.Serial, err)
				}
			}
			// A process that starts now knows the new key alone.
			addLeaves(t, c, "after", 1)
			started, err := sequencer.Open(sequencer.Config{Store: writer, Key: next, Trust: w.trust, Witnesses: w.endpoints})
			testkit.Check(t, err)
			drain(t, started)
		})
	}
}
