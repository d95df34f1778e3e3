package signer_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
)

func TestADecidedApprovalIsJudgedAgainBeforeItIsSigned(t *testing.T) {
	for name, test := range map[string]struct {
		change func(t *testing.T, b *approvedBench, x *evidencetest.Approved)
		kind   bus.Kind
		reason string
	}{
		"withdrawn": {func(t *testing.T, b *approvedBench, x *evidencetest.Approved) {
			b.withdraw(t, x)
		}, bus.KindDenied, "was withdrawn"},
		"ended": {func(t *testing.T, b *approvedBench, x *evidencetest.Approved) {
			b.clock, b.Log.Now = x.Approval.Until, x.Approval.Until-60
			b.publish(t)
		}, bus.KindDenied, "has ended"},
		"ended by the witnesses' time": {func(t *testing.T, b *approvedBench, x *evidencetest.Approved) {
			b.clock, b.Log.Now = x.Approval.Until-60, x.Approval.Until
			b.publish(t)
		}, bus.KindDenied, "by the witnesses' time, the approval has ended"},
		"an approver removed": {func(t *testing.T, b *approvedBench, _ *evidencetest.Approved) {
			b.publishNextPolicy(t, removeApprover)
		}, bus.KindDenied, "was removed"},
		"another policy": {func(t *testing.T, b *approvedBench, _ *evidencetest.Approved) {
			b.publishNextPolicy(t, nil)
		}, bus.KindConflict, "decided again under policy 2"},
		"an old checkpoint": {func(_ *testing.T, b *approvedBench, _ *evidencetest.Approved) {
			b.clock += 2 * 3600
		}, bus.KindNotReady, "seen by its witnesses"},
		"the state of another file": {func(_ *testing.T, _ *approvedBench, x *evidencetest.Approved) {
			x.Content = bytes.ToUpper(x.Content)
		}, bus.KindDenied, "another SHA-512"},
		"a revoked certificate": {func(t *testing.T, b *approvedBench, _ *evidencetest.Approved) {
			b.certificates[0].Revoked = true
			b.restart(t)
		}, bus.KindDenied, "is revoked"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newApprovedBench(t, evidencetest.Options{Witnesses: 3})
			x := b.NewApprovedFile()
			b.decideApproved(t, x)
			test.change(t, b, x)
			wantRefusal(t, b.askToSign(t, x).Error, test.kind, test.reason)
			b.expectDeviceAsked(t, 0)
			if _, given := b.book.Given(b.certificates[0].Certificate.Fingerprint(), x.Approval.SHA512); given {
				t.Error("a refusal left a promise")
			}
		})
	}
}

func TestAnApprovalIsSignedOnlyWhenWitnessesHaveSeenItsDecision(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{Witnesses: 3})
	x := b.NewApprovedFile()
	x.SealedDecision = b.submit(t, x).Approved.Decision
	wantRefusal(t, b.askToSign(t, x).Error, bus.KindNotReady, "no valid decision")
	b.Log.Witnesses = b.Witnesses[:1]
	b.log(t, x.SealedDecision)
	wantRefusal(t, b.askToSign(t, x).Error, bus.KindUnavailable, "not cosigned by enough witnesses")
	b.expectDeviceAsked(t, 0)
	b.Log.Witnesses = b.Witnesses
	b.publish(t)
	b.signApproved(t, x)
}

func TestAStolenStatementKeyGetsNoSignatureByApproval(t *testing.T) {
	for name, test := range map[string]struct {
		forge  func(x *evidencetest.Approved)
		kind   bus.Kind
		reason string
	}{
		"one approver": {func(x *evidencetest.Approved) {
			x.Approvers[1], x.Decision.Approvers = x.Approvers[0], []string{"approver-1", "approver-2"}
		}, bus.KindDenied, "too few"},
		"other approvers than signed": {func(x *evidencetest.Approved) {
			x.Decision.Approvers = []string{"approver-1", "approver-3"}
		}, bus.KindNotReady, "no valid decision"},
		"the certificate of the packages": {func(x *evidencetest.Approved) { x.Holder = evidencetest.Suite }, bus.KindNotReady, "no valid decision"},
		"a later time":                    {func(x *evidencetest.Approved) { x.Decision.Decided += 3600 }, bus.KindNotReady, "later than the signer's clock"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // the signer waits a moment for a decision that the log does not have
			b := newApprovedBench(t, evidencetest.Options{})
			x := b.NewApprovedFile()
			test.forge(x)
			x.Sign(t)
			b.publish(t)
			wantRefusal(t, b.askToSign(t, x).Error, test.kind, test.reason)
			b.expectDeviceAsked(t, 0)
		})
	}
}

func TestAForgedStatementAboutASignatureDoesNotReviveAnEndedApproval(t *testing.T) {
	for name, test := range map[string]struct {
		promised bool
		reason   string
		asked    int64
	}{
		"never promised": {false, "ended", 0},
		"promised":       {true, "names another signature", 2},
	} {
		t.Run(name, func(t *testing.T) {
			b := newApprovedBench(t, evidencetest.Options{})
			x := b.NewApprovedFile()
			b.decideApproved(t, x)
			forged := attest.ApprovedSigned{
				Signer: b.World.Signer.Name(), Decision: x.SealedDecision.Digest(), LogIndex: int64(len(b.Log.Entries) - 1),
				Certificate: b.certificates[0].Certificate.Fingerprint(), Signature: attest.SHA256([]byte("no signature")),
			}
			if test.promised {
				b.signApproved(t, x)
				b.restart(t)
			}
			sealed, err := forged.Seal(b.World.Signer)
			testkit.Check(t, err)
			b.clock = x.Approval.Until
			b.log(t, sealed)
			wantRefusal(t, b.askToSign(t, x).Error, bus.KindDenied, test.reason)
			b.expectDeviceAsked(t, test.asked)
		})
	}
}

func TestTheCertificateForApprovalsSignsNoRelease(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	req := b.signRequest(t)
	req.Certificate = b.certificates[0].Certificate.Fingerprint()
	wantRefusal(t, b.signer.Sign(t.Context(), req).Error, bus.KindDenied, "is for approved")
	b.expectDeviceAsked(t, 0)
}

func TestAnApprovalWhoseDecisionWasLoggedLateIsDecidedAgain(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	x := b.NewApprovedTag()
	x.SealedDecision = b.submit(t, x).Approved.Decision
	b.publishNextPolicy(t, nil)
	b.log(t, x.SealedDecision)
	wantRefusal(t, b.askToSign(t, x).Error, bus.KindConflict, "policy 1 of the decision has ended")
	b.finish(t, x)
	b.expectDeviceAsked(t, 1)
}

func TestTheSecondCertificateSignsByApprovalOnceTheFirstIsRevoked(t *testing.T) {
	second := certificateOf(t, "second")
	b := newApprovedBench(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: second.Certificate.Fingerprint(), Use: policy.UseApproved})
	}})
	testkit.Check(t, b.signer.Hold(second))
	b.finish(t, b.NewApprovedTag())
	x := b.NewApprovedFile()
	b.decideApproved(t, x)
	testkit.Check(t, b.signer.Replace(signer.Certificate{Certificate: b.certificates[0].Certificate, Revoked: true}))
	wantRefusal(t, b.askToSign(t, x).Error, bus.KindConflict, "but "+second.Certificate.Fingerprint()+" signs")
	b.decideApproved(t, x)
	if reply := b.signApproved(t, x); !bytes.Equal(reply.Certificate, second.Certificate.Binary()) {
		t.Error("expected the second certificate")
	}
	b.expectDeviceAsked(t, 1)
}

func TestASignedApprovalGivesTheSameBytesUntilItIsWithdrawn(t *testing.T) {
	for kind, approve := range approvedKinds {
		t.Run(kind, func(t *testing.T) {
			b := newApprovedBench(t, evidencetest.Options{})
			x := approve(b.World)
			b.decideApproved(t, x)
			first := b.signApproved(t, x)
			expectSame := func(when string, asked int64) {
				t.Helper()
				again := b.signApproved(t, x)
				wantSameBytes(t, when, first.Signatures, again.Signatures)
				if again.Made.Digest() != first.Made.Digest() {
					t.Errorf("%s: another statement about the signature", when)
				}
				b.expectDeviceAsked(t, asked)
			}
			expectSame("replayed", 1)
			b.restart(t)
			expectSame("after a crash", 2)
			if n := b.repeated(t); n != 1 {
				t.Errorf("%v signatures are called repeated, expected the one that the log will not explain", n)
			}
			b.clock = x.Approval.Until
			expectSame("after the end, and not logged yet", 2)
			b.log(t, first.Made)
			b.publishNextPolicy(t, removeApprover)
			b.restart(t)
			expectSame("after a crash, under another policy", 3)
			if reply := b.submit(t, x); reply.Error != nil || *reply.Approved != (bus.ApprovedAnswer{Signed: x.SealedDecision.Digest()}) {
				t.Errorf("submitted again: got %v, %+v, expected the signed decision", reply.Error, reply.Approved)
			}
			b.withdraw(t, x)
			wantRefusal(t, b.submit(t, x).Error, bus.KindDenied, "was withdrawn")
			wantRefusal(t, b.askToSign(t, x).Error, bus.KindDenied, "was withdrawn")
		})
	}
}

func TestACertificateThatLeftThePolicyRepeatsNoSignatureByApproval(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	x := b.NewApprovedFile()
	b.finish(t, x)
	b.publishNextPolicy(t, func(p *policy.Policy) {
		p.Suites = slices.Clone(p.Suites)
		s := &p.Suites[0]
		s.Approvals, s.Certificates = nil, slices.DeleteFunc(slices.Clone(s.Certificates), func(c policy.Certificate) bool { return c.Use == policy.UseApproved })
	})
	wantRefusal(t, b.askToSign(t, x).Error, bus.KindDenied, "policy 2: certificate")
}

func TestASecondApprovalOfSignedBytesGetsTheFirstSignature(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, second := b.NewApprovedFile(), b.NewApprovedFile()
	second.Approval.Reason = "once more"
	b.decideApproved(t, second)
	b.finish(t, first)
	b.signer = b.newSigner(t, b.Envelope) // the log is enough
	wantRefusal(t, b.askToSign(t, second).Error, bus.KindConflict, "no second signature")
	if reply := b.submit(t, second); reply.Error != nil || *reply.Approved != (bus.ApprovedAnswer{Signed: first.SealedDecision.Digest()}) {
		t.Errorf("got %v, %+v, expected the signed decision", reply.Error, reply.Approved)
	}
	second.Approvers = second.Approvers[:1]
	wantRefusal(t, b.submit(t, second).Error, bus.KindDenied, "too few")
	b.expectDeviceAsked(t, 1)
}

func TestADecisionThatWasNeverSignedBlocksNoLaterApproval(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, second := b.NewApprovedFile(), b.NewApprovedFile()
	b.decideApproved(t, first)
	b.outlive(first, second)
	b.finish(t, second)
	if _, err := evidence.VerifyApproved(second.Bundle(t), evidence.Trust{Policy: b.Envelope}); err != nil {
		t.Error(err)
	}
}

// The signer cannot know whether a device that failed has signed, or what became of its answer.
func TestALaterApprovalGetsTheSignatureThatWasPromised(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, second := b.NewApprovedFile(), b.NewApprovedFile()
	b.decideApproved(t, first)
	b.approving.fault = key.ErrUnavailable
	wantRefusal(t, b.askToSign(t, first).Error, bus.KindUnavailable, key.Fault(key.ErrUnavailable))
	if failed, made := b.counter(t, "signing_failures_total"), b.counter(t, "signatures_total"); failed != 1 || made != 0 {
		t.Errorf("%v failures and %v signatures are counted, expected 1 and 0", failed, made)
	}
	b.approving.fault = nil
	b.outlive(first, second)
	wantRefusal(t, b.askToSign(t, first).Error, bus.KindDenied, "has ended")
	b.restart(t)
	b.decideApproved(t, second)
	reply := b.signApproved(t, second)
	first.Signature = second.Signature
	if _, err := evidence.VerifyApproved(first.Bundle(t), evidence.Trust{Policy: b.Envelope}); err != nil {
		t.Errorf("the evidence of the promised decision: %v", err)
	}
	if made, err := attest.ParseApprovedSigned(reply.Made.Payload); err != nil || made.Decision != first.SealedDecision.Digest() || made.LogIndex != first.LogIndex {
		t.Errorf("got %+v, %v, expected a statement about the promised decision", made, err)
	}
	b.log(t, reply.Made)
	if reply := b.submit(t, second); reply.Error != nil || reply.Approved.Signed != first.SealedDecision.Digest() {
		t.Errorf("got %v, %+v, expected the log to know the signature", reply.Error, reply.Approved)
	}
}

func TestApprovedBytesWhosePromisedDecisionIsLostGetNoOtherSignature(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	x, backup := b.NewApprovedFile(), slices.Clone(b.Log.Entries)
	b.decideApproved(t, x)
	lost := x.SealedDecision
	first := b.signApproved(t, x)
	b.Log = &evidencetest.Log{Key: b.Log.Key}
	for _, e := range backup {
		b.Log.Add(t, e)
	}
	b.publish(t)
	b.restart(t)
	wantRefusal(t, b.submit(t, x).Error, bus.KindDenied, "which is not in this log")
	x.Decision.Decided++
	x.Sign(t)
	b.publish(t)
	wantRefusal(t, b.askToSign(t, x).Error, bus.KindDenied, "which is not in this log")
	b.expectDeviceAsked(t, 1)
	b.log(t, lost)
	wantSameBytes(t, "with the decision back", first.Signatures, b.signApproved(t, x).Signatures)
}

func TestNothingIsSignedByApprovalWithoutAPromise(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	x := b.NewApprovedFile()
	b.decideApproved(t, x)
	testkit.Check(t, b.book.Close())
	wantRefusal(t, b.askToSign(t, x).Error, bus.KindUnavailable, "promises cannot be written")
	b.expectDeviceAsked(t, 0)
}

func TestAnApprovalIsNotDecidedForACertificateThatCannotSignIt(t *testing.T) {
	young := certificateOf(t, evidencetest.ApprovedHolder)
	var err error
	young.Certificate, err = openpgp.Certify(openpgp.NewCertificate{UserID: "young", Created: (evidencetest.Opened + 3600).Time(), Lifetime: time.Hour},
		evidencetest.Ed25519("openpgp "+evidencetest.ApprovedHolder))
	testkit.Check(t, err)
	for reason, test := range map[string]struct {
		certificate signer.Certificate
		kind        bus.Kind
	}{"has expired": {expired(t, evidencetest.ApprovedHolder), bus.KindDenied}, "check the signer's clock": {young, bus.KindNotReady}} {
		b := newApprovedBench(t, evidencetest.Options{Change: func(p *policy.Policy) {
			named := p.Suites[0].Certificates
			named[len(named)-1].Fingerprint = test.certificate.Certificate.Fingerprint()
		}})
		testkit.Check(t, b.signer.Replace(test.certificate))
		wantRefusal(t, b.submit(t, b.NewApprovedFile()).Error, test.kind, reason)
	}
}
