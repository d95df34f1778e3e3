//go:build e2e

package cycle_test

import (
	"context"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EANewPolicySupersedesOpenReleasesWhichAreOpenedAgainUnderIt(t *testing.T) {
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
	if s.State != bus.StateExpired || !strings.Contains(s.Reason, "superseded by policy 2") {
		t.Errorf("the old attempt is %s: %s", s.State, s.Reason)
	}
	second := h.AwaitState(t, s.Newest, bus.StateBuilding)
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
	h.AwaitState(t, second.Release, bus.StateSigned)
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: second.Release, Evidence: true})
	testkit.Check(t, err)
	h.Verify(t, reply.Evidence, b) // from the first policy, by the chain in the bundle
}

func TestE2EAReleaseBetweenQuorumAndDecisionIsSupersededToo(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	h.StopSigner()
	b := harness.Build(t, "1.0", "")
	first := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, first, b)
	h.Await(t, first, "waiting for the signer", func(s *bus.ReleaseStatus) bool {
		return strings.Contains(s.Reason, "the signer has not decided")
	})
	e := h.Successor(t, func(*policy.Policy) {})
	h.SubmitPolicy(t, e)
	s := h.Await(t, first, "superseded", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	h.StartSigner(t)
	h.Use(t, e)
	h.VoteAll(t, s.Newest, b)
	h.AwaitState(t, s.Newest, bus.StateSigned)
	if made := h.Device.Made.Load(); made != int64(len(b.Files)) {
		t.Errorf("the device made %d signatures of %d artifacts", made, len(b.Files))
	}
}

func TestE2EADecidedReleaseIsSignedUnderANewPolicyByASignerThatNeverHeardOfIt(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	e := h.Successor(t, func(*policy.Policy) {})
	h.SubmitPolicy(t, e)
	h.Use(t, e)
	h.Device.Fail(harness.ErrDeviceUnavailable)
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	h.AwaitState(t, release, bus.StateLogged)
	h.StopSigner()
	h.Device.Recover()
	h.StartSigner(t) // pins the first policy
	h.AwaitState(t, release, bus.StateSigned)
}

func TestE2EPoliciesThatDoNotFollowAreDenied(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	same := func(*policy.Policy) {}
	longer := func(by policy.Seconds) func(*policy.Policy) {
		return func(p *policy.Policy) { p.Suites[0].Deadline += by }
	}
	unsigned := h.Successor(t, longer(1))
	unsigned.Signatures = unsigned.Signatures[:1]
	usurper := h.Successor(t, longer(2))
	usurper.Signatures = nil
	for _, name := range []string{"usurper-1", "usurper-2"} {
		testkit.Check(t, usurper.AddSignature(evidencetest.Ed25519Key(t, "admin", name)))
	}
	broken := h.Successor(t, func(p *policy.Policy) { p.Previous = attest.SHA256([]byte("another")) })
	twin := h.Successor(t, longer(3))
	h.SubmitPolicy(t, h.Successor(t, same))
	for name, e := range map[string]*attest.Envelope{
		"one admin": unsigned, "others' keys": usurper, "another previous": broken, "second of a serial": twin,
	} {
		var err error
		testkit.Eventually(t, "answer about a policy", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), harness.RequestTimeout)
			defer cancel()
			_, err = h.PublisherConn.Submit(ctx, h.Publisher.Name(), bus.SubmitRequest{Policy: e})
			return bus.KindOf(err) != bus.KindUnavailable // the bus is learning the policy before
		})
		if bus.KindOf(err) != bus.KindDenied {
			t.Errorf("%s: %v, want denied", name, err)
		}
	}
	// The installation goes on under the one that was first.
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	if s := h.AwaitState(t, release, bus.StateSigned); s.PolicySerial != 2 {
		t.Errorf("signed under policy %d", s.PolicySerial)
	}
}
