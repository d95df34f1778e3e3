package sequencer_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
)

// judging is a store that keeps what would judge the decisions under the newest checkpoint.
type judging struct {
	policyStore

	last coordinator.Seen
}

func (j *judging) PublishSeen(ctx context.Context, tree coordinator.Tree, note []byte, seen coordinator.Seen) error {
	j.last = seen
	return j.policyStore.PublishSeen(ctx, tree, note, seen)
}

func TestAReplacedWitnessBlocksNeitherTheLogNorWhatWasDecidedUnderIt(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 2)
	s := &judging{policyStore: policyStore{Writer: w.writer, all: []*attest.Envelope{w.Envelope}}}
	q := w.open(t, s)
	w.servers[0].setFault(abortConnection)
	addLeaves(t, connect(t, w.dsn), "waiting", 2)
	if err := q.Drain(t.Context()); err == nil {
		t.Fatal("published without the witness")
	}

	// The running sequencer has the address of the next witness only from the policy.
	key := evidencetest.WitnessKey(t, "next.example.net")
	w.serve(t, key)
	first, second := w.trust.Newest(), w.Policy
	second.Serial, second.Previous = 2, first.Digest
	second.Witnesses = policy.Witnesses{Quorum: 1, Keys: []policy.Witness{{Key: key.VerifierKey, Operator: "next", URL: urlOf(w.endpoints[2])}}}
	s.all = append(s.all, w.Seal(t, second))
	drain(t, q)

	var decided coordinator.Case
	decided.Opening.Policy = first.Digest
	if err := s.last.Confirm(decided, attest.Decision{}, policy.Seen{}); !errors.Is(err, policy.ErrTooLate) || !strings.Contains(err.Error(), "were replaced") {
		t.Errorf("a decision that the first witness never saw: %v", err)
	}
}

func urlOf(e sequencer.Endpoint) string { return strings.TrimSuffix(e.URL, "/") }
