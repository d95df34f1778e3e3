//go:build e2e

package cycle_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EADecisionThatLeavesOutAVoteWhichTheSignerWasSentIsRefused(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	b := harness.Build(t, "1.0", "")
	var messages []bus.Message
	var votes []attest.Digest
	for _, key := range h.Rebuilders {
		v := h.Statement(t, release, key, b)
		messages, votes = append(messages, harness.Message(t, key.Name(), v)), append(votes, v.Envelope.Digest())
	}
	h.Tap.Omits.Store(&votes[2])
	h.Deliver(t, messages...)
	h.Await(t, release, "refused", func(s *bus.ReleaseStatus) bool {
		return strings.Contains(s.Reason, "leaves out a counted statement of rebuilder-3")
	})
	h.Tap.Omits.Store(nil)
	h.AwaitState(t, release, bus.StateSigned)
	d, err := attest.ParseDecision(decisionOf(t, h, release).Payload)
	testkit.Check(t, err)
	attest.SortDigests(votes)
	if !slices.Equal(d.Votes, votes) {
		t.Errorf("the decision lists %d statements, %d were made", len(d.Votes), len(votes))
	}
}

// A statement may count by its disposition, and for nothing by the policy.
func TestE2EADecisionMayLeaveOutAStatementThatCountsForNothing(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Rebuilders: 5, Change: func(p *policy.Policy) {
		p.Suites[0].Settle = 1
	}})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	b := harness.Build(t, "1.0", "")
	var messages []bus.Message
	for i, key := range h.Rebuilders {
		weaken := func(r *attest.Rebuild) {
			if i == 4 {
				r.Isolation = attest.IsolationNone
			}
		}
		messages = append(messages, harness.Message(t, key.Name(), h.Statement(t, release, key, b, weaken)))
	}
	h.Deliver(t, messages...)
	h.AwaitState(t, release, bus.StateSigned)
	d, err := attest.ParseDecision(decisionOf(t, h, release).Payload)
	testkit.Check(t, err)
	if len(d.Votes) != 4 {
		t.Errorf("the decision lists %d statements, want the 4 that count", len(d.Votes))
	}
}
