//go:build long

package e2e_test

import (
	"context"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestLongAReleaseBetweenQuorumAndDecisionIsSupersededToo(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	h.stopSigner()
	b := build(t, "1.0", "")
	first := h.submit(t, h.request(t, "1.0", nil))
	h.voteAll(t, first, b)
	h.await(t, first, "waiting for the signer", func(s *bus.ReleaseStatus) bool {
		return strings.Contains(s.Reason, "the signer has not decided")
	})
	e := h.successor(t, func(*policy.Policy) {})
	h.submitPolicy(t, e)
	s := h.await(t, first, "superseded", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	h.startSigner(t)
	h.Use(t, e)
	h.voteAll(t, s.Newest, b)
	h.awaitState(t, s.Newest, coordinator.Signed)
	if made := h.device.made.Load(); made != int64(len(b.files)) {
		t.Errorf("the device made %d signatures of %d artifacts", made, len(b.files))
	}
}

func TestLongADecidedReleaseIsSignedUnderANewPolicyByASignerThatNeverHeardOfIt(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	e := h.successor(t, func(*policy.Policy) {})
	h.submitPolicy(t, e)
	h.Use(t, e)
	h.device.fail(errAway)
	release := h.submit(t, h.request(t, "1.0", nil))
	h.voteAll(t, release, build(t, "1.0", ""))
	h.awaitState(t, release, coordinator.Logged)
	h.stopSigner()
	h.device.recover()
	h.startSigner(t) // pins the first policy
	h.awaitState(t, release, coordinator.Signed)
}

func TestLongPoliciesThatDoNotFollowAreDenied(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	same := func(*policy.Policy) {}
	longer := func(by policy.Seconds) func(*policy.Policy) {
		return func(p *policy.Policy) { p.Suites[0].Deadline += by }
	}
	unsigned := h.successor(t, longer(1))
	unsigned.Signatures = unsigned.Signatures[:1]
	usurper := h.successor(t, longer(2))
	usurper.Signatures = nil
	for _, name := range []string{"usurper-1", "usurper-2"} {
		if err := usurper.AddSignature(evidencetest.Ed25519Key(t, "admin", name)); err != nil {
			t.Fatal(err)
		}
	}
	broken := h.successor(t, func(p *policy.Policy) { p.Previous = attest.SHA256([]byte("another")) })
	twin := h.successor(t, longer(3))
	h.submitPolicy(t, h.successor(t, same))
	for name, e := range map[string]*attest.Envelope{
		"one admin": unsigned, "others' keys": usurper, "another previous": broken, "second of a serial": twin,
	} {
		var err error
		h.eventually(t, "answer about a policy", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), answerPatience)
			defer cancel()
			_, err = h.publisher.Submit(ctx, h.Publisher.Name(), bus.SubmitRequest{Policy: e})
			return bus.KindOf(err) != bus.KindUnavailable // the bus is learning the policy before
		})
		if bus.KindOf(err) != bus.KindDenied {
			t.Errorf("%s: %v, want denied", name, err)
		}
	}
	// The house goes on under the one that was first.
	release := h.submit(t, h.request(t, "1.0", nil))
	h.voteAll(t, release, build(t, "1.0", ""))
	if s := h.awaitState(t, release, coordinator.Signed); s.PolicySerial != 2 {
		t.Errorf("signed under policy %d", s.PolicySerial)
	}
}
