package cycle_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestANewPolicySupersedesOpenReleasesWhichAreOpenedAgainUnderIt(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	b := harness.Build(t, "1.0", "")
	first := h.Submit(t, h.Request(t, "1.0", nil))
	h.Publish(t, "rebuilder-1", h.Statement(t, first, h.Rebuilders[0], b))
	newcomer := evidencetest.Ed25519Key(t, "rebuilder", "newcomer")
	e := h.Successor(t, func(p *policy.Policy) {
		p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{
			Architectures: []string{evidencetest.Architecture}, Key: newcomer.VerifierKey, Operator: "operator-new",
			NATS: h.Enrol(t, bus.RoleRebuilder, "newcomer"), ValidFrom: p.Issued - 1, ValidUntil: p.Expires,
		})
		p.Suites[0].Rebuilders = append(p.Suites[0].Rebuilders, "newcomer")
		p.Suites[0].Threshold = 3
	})
	h.SubmitPolicy(t, e)
	s := h.Await(t, first, "superseded", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	if s.State != string(coordinator.Expired) || !strings.Contains(s.Reason, "superseded by policy 2") {
		t.Errorf("the old attempt is %s: %s", s.State, s.Reason)
	}
	second := h.AwaitState(t, s.Newest, coordinator.Building)
	if second.PolicySerial != 2 || second.Operators != 4 || second.Threshold != 3 {
		t.Errorf("opened again under policy %d with %d of %d", second.PolicySerial, second.Threshold, second.Operators)
	}
	h.Use(t, e)
	h.Rebuilders = append(h.Rebuilders, newcomer)
	// The bus admits the newcomer though it was started before it was enrolled.
	if serial := <-h.Admitted; serial != 2 {
		t.Fatalf("the bus learned policy %d", serial)
	}
	h.Agents["newcomer"] = h.Connect(t, bus.Identity{Role: bus.RoleRebuilder, Name: "newcomer"})
	h.VoteAll(t, second.Release, b)
	h.AwaitState(t, second.Release, coordinator.Signed)
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: second.Release, Evidence: true})
	if err != nil {
		t.Fatal(err)
	}
	h.Verify(t, reply.Evidence, b) // from the first policy, by the chain in the bundle
}
