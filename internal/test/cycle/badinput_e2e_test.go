//go:build e2e

package cycle_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestE2EAVoteAfterTheDeadlineIsRejectedAsLate(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 1, 0 }})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	s := h.AwaitState(t, release, coordinator.Expired)
	if !s.Final || !strings.HasPrefix(s.Reason, "the deadline of ") || !strings.Contains(s.Reason, "no answer from operator-1, ") {
		t.Errorf("final %v, reason %q", s.Final, s.Reason)
	}
	v := h.Statement(t, release, h.Rebuilders[0], harness.Build(t, "1.0", ""))
	h.Deliver(t, harness.Message(t, "rebuilder-1", v))
	rejected, _, _ := h.Answers(t, "rebuilder-1", v.Envelope.Digest())
	if r := rejected[v.Envelope.Digest()]; r.Code != attest.RejectedLate || !strings.Contains(r.Reason, "deadline") {
		t.Errorf("got %+v, want a rejection as late", r)
	}
}
