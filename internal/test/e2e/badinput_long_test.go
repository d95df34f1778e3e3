//go:build long

package e2e_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

func TestLongAVoteAfterTheDeadlineIsRejectedAsLate(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{change: func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 1, 0 }})
	release := h.submit(t, h.request(t, "1.0", nil))
	s := h.awaitState(t, release, coordinator.Expired)
	if !s.Final || !strings.HasPrefix(s.Reason, "the deadline of ") || !strings.Contains(s.Reason, "no answer from operator-1, ") {
		t.Errorf("final %v, reason %q", s.Final, s.Reason)
	}
	v := h.statement(t, release, h.Rebuilders[0], build(t, "1.0", ""))
	h.deliver(t, message(t, "rebuilder-1", v))
	rejected, _, _ := h.answers(t, "rebuilder-1", v.Envelope.Digest())
	if r := rejected[v.Envelope.Digest()]; r.Code != attest.RejectedLate || !strings.Contains(r.Reason, "deadline") {
		t.Errorf("got %+v, want a rejection as late", r)
	}
}
