//go:build e2e

package cycle_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func (s crashing) ClaimApproved(ctx context.Context, limit int, _ time.Duration) ([]coordinator.ApprovedJob, error) {
	jobs, err := s.Store.ClaimApproved(ctx, limit, time.Second) // others take over soon
	switch {
	case len(jobs) == 0:
	case jobs[0].Decision.IsZero():
		err = s.left.now("with the approval in hand")
	default:
		err = s.left.now("with the decision in hand")
	}
	if err != nil {
		return nil, err
	}
	return jobs, nil
}

func (s crashing) DecideApproved(ctx context.Context, j coordinator.ApprovedJob, d coordinator.ApprovedDecision) error {
	return s.left.around("deciding", func() error { return s.Store.DecideApproved(ctx, j, d) })
}

// FinishApproved first loses the signer's answer, as a crash does.
func (s crashing) FinishApproved(ctx context.Context, approval attest.Digest, x coordinator.SignedApproved) error {
	if s.left.now("with the signature in hand") != nil {
		return errors.New("crash")
	}
	return s.left.around("signing", func() error { return s.Store.FinishApproved(ctx, approval, x) })
}

// expectLogged waits for a statement about a signature, and counts these and the decisions.
func (a *approvalFixture) expectLogged(t *testing.T, decisions, signatures int) {
	t.Helper()
	var decided, signed int
	testkit.Eventually(t, "statement about the signature in the log", func() bool {
		_, entries, err := a.Writer.LogEntries(t.Context(), 0, 1000, bus.MaxLogBytes)
		testkit.Check(t, err)
		decided, signed = 0, 0
		for _, e := range entries {
			if _, err := attest.ParseApprovedDecision(e.Envelope.Payload); err == nil {
				decided++
			}
			if _, err := attest.ParseApprovedSigned(e.Envelope.Payload); err == nil {
				signed++
			}
		}
		return signed >= signatures
	})
	if decided != decisions || signed != signatures {
		t.Errorf("the log has %d decisions and %d signatures, expected %d and %d", decided, signed, decisions, signatures)
	}
}

func TestE2EAnApprovedFileIsSignedOnceWhereverCoordinatorsCrash(t *testing.T) {
	t.Parallel()
	left := &crashes{done: map[string]bool{}}
	a := newApprovalFixture(t, harness.Options{Coordinators: 2, Store: func(s coordinator.Store) coordinator.Store { return crashing{s, left} }})
	x, state := a.imageApproval(t, "an image")
	a.awaitEvidence(t, a.submitApproved(t, a.signedBy(t, x, state, 0, 1)))
	a.expectLogged(t, 1, 1)
	testkit.Eventually(t, "the crash after the signature is stored", func() bool {
		left.mu.Lock()
		defer left.mu.Unlock()
		return left.done["after signing"]
	})
}

func TestE2EAnApprovalSaysWhyItWaitsAndStopsWhenItEndsOrIsWithdrawn(t *testing.T) {
	t.Parallel()
	a := newApprovalFixture(t, harness.Options{Witnesses: 2})
	x, state := a.imageApproval(t, "an image")
	a.awaitEvidence(t, a.submitApproved(t, a.signedBy(t, x, state, 0, 1)))

	a.WitnessServers[0].Away.Store(true)
	x, state = a.imageApproval(t, "a withdrawn image")
	withdrawn := a.submitApproved(t, a.signedBy(t, x, state, 0, 1))
	a.awaitApproved(t, withdrawn, bus.ApprovedWaiting, "decided, waiting for the log; the log is waiting for cosignatures")
	withdrawal := fileWithdrawal(t, x.SHA256, a.Admins[0])

	x, state = a.imageApproval(t, "an image whose approval ends")
	x.Until = attest.At(time.Now().Add(time.Minute))
	ending := a.submitApproved(t, a.signedBy(t, x, state, 0, 1))
	a.awaitApproved(t, ending, bus.ApprovedWaiting, "decided")
	if _, err := a.PublisherConn.Withdraw(t.Context(), withdrawal); err != nil {
		t.Fatal(err)
	}
	a.awaitApproved(t, withdrawn, bus.ApprovedRefused, "a backdoor")
	a.SignerAhead.Store(int64(time.Minute + time.Second))
	a.WitnessServers[0].Away.Store(false)
	a.awaitApproved(t, ending, bus.ApprovedRefused, "ended")
	if made := a.device.Made.Load(); made != 1 {
		t.Errorf("the device made %d signatures, expected only the first", made)
	}

	// Its decision does not block the next approval.
	a.SignerAhead.Store(0)
	a.StopSigner()
	x.Until = x.Until.Add(time.Hour)
	next := a.submitApproved(t, a.signedBy(t, x, state, 0, 1))
	a.awaitApproved(t, next, bus.ApprovedWaiting, "asking the signer about the approval")
	a.StartSigner(t)
	a.awaitEvidence(t, next)
}

func TestE2EAnApprovalFollowsAPolicyThatRemovesAnApprover(t *testing.T) {
	t.Parallel()
	a := newApprovalFixture(t, harness.Options{Witnesses: 2})
	x, state := a.imageApproval(t, "signed under the first policy")
	before := a.signedBy(t, x, state, 0, 1)
	old, report := a.awaitEvidence(t, a.submitApproved(t, before))

	a.WitnessServers[0].Away.Store(true)
	x, state = a.imageApproval(t, "approved by two who stay")
	stays := a.submitApproved(t, a.signedBy(t, x, state, 1, 2))
	x, state = a.imageApproval(t, "approved by one who is removed")
	removed := a.submitApproved(t, a.signedBy(t, x, state, 0, 1))
	a.awaitApproved(t, stays, bus.ApprovedWaiting, "decided")
	a.awaitApproved(t, removed, bus.ApprovedWaiting, "decided")
	next := a.Successor(t, func(p *policy.Policy) {
		p.Approvers = p.Approvers[1:]
		for i := range p.Suites[0].Approvals {
			rule := &p.Suites[0].Approvals[i]
			rule.Approvers = slices.Delete(rule.Approvers, 0, 1)
		}
	})
	a.SubmitPolicy(t, next)
	<-a.Admitted
	a.WitnessServers[0].Away.Store(false)

	if _, r := a.awaitEvidence(t, stays, next); r.Decision.Policy != next.Digest() {
		t.Errorf("signed on a decision under policy %d", r.Decision.PolicySerial)
	}
	a.awaitApproved(t, removed, bus.ApprovedRefused, "approver-1")
	a.awaitEvidence(t, a.submitApproved(t, a.signedBy(t, x, state, 0, 1, 2)), next)
	a.expectLogged(t, 5, 3)

	// What was signed is still handed out, and verifies under the new policy with a proof.
	a.submitApproved(t, before)
	reply, err := a.PublisherConn.Status(t.Context(), bus.StatusRequest{Proof: &report.LogIndex})
	testkit.Check(t, err)
	bundle, err := evidence.ParseApproved(old)
	if err == nil {
		bundle.Proof, err = evidencefile.ParseProof(reply.Evidence)
	}
	if err == nil {
		_, err = evidence.VerifyApproved(bundle, evidence.Trust{Policy: next, History: []*attest.Envelope{a.Pinned}})
	}
	if err != nil {
		t.Error(err)
	}
}

// forgetful loses the first signature, and has its approval refused.
type forgetful struct {
	coordinator.Store

	lost atomic.Bool
}

func (s *forgetful) FinishApproved(ctx context.Context, approval attest.Digest, x coordinator.SignedApproved) error {
	if !s.lost.Swap(true) {
		return bus.Errorf(bus.KindDenied, "the answer was lost")
	}
	return s.Store.FinishApproved(ctx, approval, x)
}

func TestE2EASignatureWhoseAnswerWasLostIsGivenToTheNextApproval(t *testing.T) {
	t.Parallel()
	a := newApprovalFixture(t, harness.Options{Store: func(s coordinator.Store) coordinator.Store { return &forgetful{Store: s} }})
	x, state := a.imageApproval(t, "an image")
	first := a.submitApproved(t, a.signedBy(t, x, state, 0, 1))
	a.awaitApproved(t, first, bus.ApprovedRefused, "the answer was lost")
	x.Reason = "approved again"
	again := a.submitApproved(t, a.signedBy(t, x, state, 1, 2))
	if _, r := a.awaitEvidence(t, again); r.ID != first || a.awaitApproved(t, again, bus.ApprovedSigned, "").Earlier != first {
		t.Errorf("the evidence is of approval %v, expected %v", r.ID, first)
	}
	a.awaitEvidence(t, first)
}
