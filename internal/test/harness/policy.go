package harness

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Successor returns the policy that follows the one in h.Envelope, modified by change and
// signed by all admins. It neither submits the policy nor updates h.Envelope.
func (h *Installation) Successor(t *testing.T, change func(p *policy.Policy)) *attest.Envelope {
	t.Helper()
	p, err := policy.Parse(h.Envelope.Payload) // a copy
	testkit.Check(t, err)
	p.Serial++
	p.Previous, p.Issued = h.Envelope.Digest(), attest.At(time.Now())
	change(&p)
	return h.Seal(t, p)
}

// SubmitPolicy submits a policy, which must be accepted.
func (h *Installation) SubmitPolicy(t *testing.T, e *attest.Envelope) {
	t.Helper()
	if reply := h.Ask(t, bus.SubmitRequest{Policy: e}); reply.Policy != e.Digest() {
		t.Errorf("answered with policy %s, want %s", reply.Policy.Short(), e.Digest().Short())
	}
}
