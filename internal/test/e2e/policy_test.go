package e2e_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// successor returns the next policy, changed and signed by all admins.
func (h *house) successor(t *testing.T, change func(p *policy.Policy)) *attest.Envelope {
	t.Helper()
	p, err := policy.Parse(h.Envelope.Payload) // a copy
	if err != nil {
		t.Fatal(err)
	}
	p.Serial++
	p.Previous, p.Issued = h.Envelope.Digest(), attest.At(time.Now())
	change(&p)
	return h.Seal(t, p)
}

func (h *house) submitPolicy(t *testing.T, e *attest.Envelope) {
	t.Helper()
	if reply := h.ask(t, bus.SubmitRequest{Policy: e}); reply.Policy != e.Digest() {
		t.Errorf("answered with policy %s, want %s", reply.Policy.Short(), e.Digest().Short())
	}
}

func TestANewPolicySupersedesOpenReleasesWhichAreOpenedAgainUnderIt(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	b := build(t, "1.0", "")
	first := h.submit(t, h.request(t, "1.0", nil))
	h.publish(t, "rebuilder-1", h.statement(t, first, h.Rebuilders[0], b))
	newcomer := evidencetest.Ed25519Key(t, "rebuilder", "newcomer")
	e := h.successor(t, func(p *policy.Policy) {
		p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{
			Architectures: []string{evidencetest.Architecture}, Key: newcomer.VerifierKey, Operator: "operator-new",
			NATS: h.enrol(t, bus.RoleRebuilder, "newcomer"), ValidFrom: p.Issued - 1, ValidUntil: p.Expires,
		})
		p.Suites[0].Rebuilders = append(p.Suites[0].Rebuilders, "newcomer")
		p.Suites[0].Threshold = 3
	})
	h.submitPolicy(t, e)
	s := h.await(t, first, "superseded", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	if s.State != string(coordinator.Expired) || !strings.Contains(s.Reason, "superseded by policy 2") {
		t.Errorf("the old attempt is %s: %s", s.State, s.Reason)
	}
	second := h.awaitState(t, s.Newest, coordinator.Building)
	if second.PolicySerial != 2 || second.Operators != 4 || second.Threshold != 3 {
		t.Errorf("opened again under policy %d with %d of %d", second.PolicySerial, second.Threshold, second.Operators)
	}
	h.Use(t, e)
	h.Rebuilders = append(h.Rebuilders, newcomer)
	// The bus admits the newcomer though it was started before it was enrolled.
	if serial := <-h.admitted; serial != 2 {
		t.Fatalf("the bus learned policy %d", serial)
	}
	h.agents["newcomer"] = h.connect(t, bus.Identity{Role: bus.RoleRebuilder, Name: "newcomer"})
	h.voteAll(t, second.Release, b)
	h.awaitState(t, second.Release, coordinator.Signed)
	reply, err := h.publisher.Status(t.Context(), bus.StatusRequest{Release: second.Release, Evidence: true})
	if err != nil {
		t.Fatal(err)
	}
	h.verify(t, reply.Evidence, b) // from the first policy, by the chain in the bundle
}
