package signer_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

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

// approvedBench is a bench whose suite signs files and tags that two of three approvers approve.
type approvedBench struct {
	*bench

	approving *device // with the key of the certificate for that
}

func newApprovedBench(t *testing.T, o evidencetest.Options) *approvedBench {
	t.Helper()
	o.Approvals = true
	b := &approvedBench{newBench(t, o), &device{private: evidencetest.Ed25519("openpgp " + evidencetest.ApprovedHolder)}}
	b.certificates = []signer.Certificate{{Certificate: evidencetest.Certify(t, evidencetest.ApprovedHolder), Key: b.approving}}
	b.clock = b.NewApprovedFile().Decision.Decided
	b.restart(t)
	b.publish(t)
	return b
}

// stateOf returns the hash state that is sent with an approval.
func stateOf(t *testing.T, x *evidencetest.Approved) attest.State {
	t.Helper()
	if x.Approval.Kind == attest.ApprovedTag {
		return nil
	}
	_, state, err := attest.HashArtifact(bytes.NewReader(x.Content), x.Approval.Name, "file")
	testkit.Check(t, err)
	return state
}

func (b *approvedBench) submit(t *testing.T, x *evidencetest.Approved) bus.SignReply {
	t.Helper()
	return b.signer.DecideApproved(t.Context(), x.Approve(t), stateOf(t, x))
}

// decideApproved has the signer decide, and logs the decision.
func (b *approvedBench) decideApproved(t *testing.T, x *evidencetest.Approved) {
	t.Helper()
	reply := b.submit(t, x)
	if reply.Error != nil || reply.Approved.Decision == nil {
		t.Fatalf("got %v, %+v, expected a decision", reply.Error, reply.Approved)
	}
	x.SealedDecision = reply.Approved.Decision
	x.LogIndex = b.log(t, x.SealedDecision)
	b.clock += 10
}

// log publishes a statement of the signer.
func (b *approvedBench) log(t *testing.T, e *attest.Envelope) int64 {
	t.Helper()
	index := b.Log.Append(t, e, b.Signer.VerifierKey)
	b.publish(t)
	return index
}

func (b *approvedBench) askToSign(t *testing.T, x *evidencetest.Approved) bus.SignReply {
	t.Helper()
	return b.signer.SignApproved(t.Context(), x.SealedDecision, stateOf(t, x))
}

// signApproved has the signer sign, and does not log that.
func (b *approvedBench) signApproved(t *testing.T, x *evidencetest.Approved) bus.SignReply {
	t.Helper()
	reply := b.askToSign(t, x)
	if reply.Error != nil || len(reply.Signatures) != 1 {
		t.Fatalf("got %v and %d signatures, expected one", reply.Error, len(reply.Signatures))
	}
	x.Signature = reply.Signatures[0]
	return reply
}

// finish takes an approval all the way.
func (b *approvedBench) finish(t *testing.T, x *evidencetest.Approved) {
	t.Helper()
	b.decideApproved(t, x)
	b.log(t, b.signApproved(t, x).Made)
}

func (b *approvedBench) withdraw(t *testing.T, x *evidencetest.Approved) {
	t.Helper()
	b.LogWithdrawal(t, b.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: x.Approval.SHA256})
	b.publish(t)
}

// outlive sets the clock to the end of one approval, and makes another one valid then.
func (b *approvedBench) outlive(ended, next *evidencetest.Approved) {
	b.clock = ended.Approval.Until
	next.Approval.At, next.Approval.Until = b.clock, b.clock+3600
}

func (b *approvedBench) expectDeviceAsked(t *testing.T, expected int64) {
	t.Helper()
	if n, other := b.approving.signCalls.Load(), b.device.signCalls.Load(); n != expected || other != 0 {
		t.Errorf("the device was asked %d times, and %d times for the key of the packages; expected %d and 0", n, other, expected)
	}
}

// removeApprover takes the first approver out of a policy.
func removeApprover(p *policy.Policy) {
	p.Approvers, p.Suites = p.Approvers[1:], slices.Clone(p.Suites)
	rules := slices.Clone(p.Suites[0].Approvals)
	for i := range rules {
		rules[i].Approvers = rules[i].Approvers[1:]
	}
	p.Suites[0].Approvals = rules
}

var approvedKinds = map[string]func(*evidencetest.World) *evidencetest.Approved{
	"file": (*evidencetest.World).NewApprovedFile, "tag": (*evidencetest.World).NewApprovedTag,
}

func TestWhatIsApprovedGetsASignatureWithEvidenceThatVerifies(t *testing.T) {
	for kind, approve := range approvedKinds {
		t.Run(kind, func(t *testing.T) {
			b := newApprovedBench(t, evidencetest.Options{Witnesses: 3})
			x := approve(b.World)
			b.decideApproved(t, x)
			b.expectDeviceAsked(t, 0)
			reply := b.signApproved(t, x)
			report, err := evidence.VerifyApproved(x.Bundle(t), evidence.Trust{Policy: b.Envelope})
			testkit.Check(t, err)
			if kind == "file" {
				if _, err := report.CheckFile(x.Approval.Name, bytes.NewReader(x.Content)); err != nil {
					t.Error(err)
				}
			}
			if got := report.Decision.Sentence(); got != "approved by 2 of 3, not rebuilt" {
				t.Errorf("the decision says %q", got)
			}
			certificate := evidencetest.Certify(t, evidencetest.ApprovedHolder)
			expected := attest.ApprovedSigned{
				Signer: b.Signer.Name(), Decision: x.SealedDecision.Digest(), LogIndex: x.LogIndex,
				Certificate: certificate.Fingerprint(), Signature: attest.SHA256(x.Signature),
			}
			if made, err := attest.OpenApprovedSigned(reply.Made, b.Version.SignerKey); err != nil || made != expected || !bytes.Equal(reply.Certificate, certificate.Binary()) {
				t.Errorf("got %+v, %v, expected %+v with its certificate", made, err, expected)
			}
			b.expectDeviceAsked(t, 1)
			for _, name := range []string{"decisions_total", "signatures_asked_total", "signatures_total"} {
				if n := b.counter(t, name); n != 1 {
					t.Errorf("%s is %v, expected 1", name, n)
				}
			}
		})
	}
}

func TestSignerRefusesABadApprovalWithItsCause(t *testing.T) {
	// submitted is what the coordinator sends. What a case leaves empty follows from the approval.
	type submitted struct {
		*evidencetest.Approved

		envelope *attest.Envelope
		state    attest.State
	}
	replay := func(t *testing.T, s *submitted, change func()) {
		genuine := s.Approve(t).Signatures
		change()
		s.envelope = s.Approve(t)
		s.envelope.Signatures = genuine
	}
	for name, test := range map[string]struct {
		change func(t *testing.T, b *approvedBench, s *submitted)
		kind   bus.Kind
		reason string
	}{
		"too few approvers": {func(_ *testing.T, _ *approvedBench, s *submitted) {
			s.Approvers = s.Approvers[:1]
		}, bus.KindDenied, "too few approvers"},
		"one approver twice": {func(_ *testing.T, _ *approvedBench, s *submitted) {
			s.Approvers[1] = s.Approvers[0]
		}, bus.KindDenied, "more than once"},
		"a removed approver": {func(t *testing.T, b *approvedBench, _ *submitted) {
			b.publishNextPolicy(t, removeApprover)
		}, bus.KindDenied, `"approver-1" was removed`},
		"admins whom the rule does not name": {func(_ *testing.T, b *approvedBench, s *submitted) {
			s.Approvers = b.Admins
		}, bus.KindDenied, "may not approve"},
		"an approval that has ended": {func(_ *testing.T, b *approvedBench, s *submitted) {
			b.clock = s.Approval.Until
		}, bus.KindDenied, "has ended"},
		"an approval from the future": {func(_ *testing.T, _ *approvedBench, s *submitted) {
			s.Approval.At += 3600
		}, bus.KindDenied, "in the future"},
		"an approval for another installation": {func(_ *testing.T, _ *approvedBench, s *submitted) {
			s.Approval.Log = "log.example.com"
		}, bus.KindDenied, "another log"},
		"a suite that does not exist": {func(_ *testing.T, _ *approvedBench, s *submitted) {
			s.Approval.Suite = "testing"
		}, bus.KindDenied, "testing"},
		"a suite that approves only tags": {func(t *testing.T, b *approvedBench, _ *submitted) {
			b.publishNextPolicy(t, func(p *policy.Policy) {
				p.Suites = slices.Clone(p.Suites)
				p.Suites[0].Approvals = p.Suites[0].Approvals[1:]
			})
		}, bus.KindDenied, "no rule"},
		"signatures from another suite": {func(t *testing.T, _ *approvedBench, s *submitted) {
			s.Approval.Suite = "testing"
			replay(t, s, func() { s.Approval.Suite = evidencetest.Suite })
		}, bus.KindDenied, "made for another approval"},
		"signatures from another file": {func(t *testing.T, _ *approvedBench, s *submitted) {
			replay(t, s, func() { s.SetFile([]byte("another image")) })
		}, bus.KindDenied, "made for another approval"},
		"the state of another copy": {func(_ *testing.T, _ *approvedBench, s *submitted) {
			s.Content = bytes.ToUpper(s.Content)
		}, bus.KindDenied, "another SHA-512"},
		"a file without state": {func(_ *testing.T, _ *approvedBench, s *submitted) {
			s.state = attest.State{}
		}, bus.KindDenied, "state"},
		"a tag with the state of a file": {func(t *testing.T, b *approvedBench, s *submitted) {
			s.state, s.Approved = stateOf(t, s.Approved), b.NewApprovedTag()
		}, bus.KindDenied, "state"},
		"a tag whose text has other digests": {func(t *testing.T, b *approvedBench, s *submitted) {
			s.Approved = b.NewApprovedTag()
			payload := bytes.Replace(s.Approve(t).Payload, []byte("object a1"), []byte("object b2"), 1)
			s.envelope = &attest.Envelope{Payload: payload, PayloadType: attest.StatementType}
			for _, key := range s.Approvers {
				testkit.Check(t, s.envelope.AddSignature(key))
			}
		}, bus.KindInvalid, "text"},
		"a statement of another type": {func(_ *testing.T, b *approvedBench, s *submitted) {
			s.envelope = b.release.Decision
		}, bus.KindInvalid, "malformed"},
		"a withdrawn file": {func(t *testing.T, b *approvedBench, s *submitted) {
			b.withdraw(t, s.Approved)
		}, bus.KindDenied, "file image.iso was withdrawn by admin"},
		"a file of a withdrawn release": {func(t *testing.T, b *approvedBench, s *submitted) {
			o := b.Open(t, evidencetest.Suite, "image", 1)
			o.Decide(t, b.World, evidencetest.File(t, "image.deb", string(s.Content)))
			b.LogWithdrawal(t, b.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: o.Opening.Digest()})
			b.publish(t)
		}, bus.KindDenied, "was withdrawn by admin"},
		"an expired policy": {func(_ *testing.T, b *approvedBench, s *submitted) {
			b.clock = evidencetest.Expires
			s.Approval.At, s.Approval.Until = b.clock, b.clock+3600
		}, bus.KindDenied, "expired"},
		"a statement key that the policy has replaced": {func(t *testing.T, b *approvedBench, _ *submitted) {
			b.publishNextPolicy(t, func(p *policy.Policy) {
				p.Signers = slices.Clone(p.Signers)
				p.Signers[0].Key = evidencetest.P256Key(t, "next", b.Signer.Name()).VerifierKey
			})
		}, bus.KindUnavailable, "statement key"},
		"a certificate that the signer does not hold": {func(t *testing.T, b *approvedBench, _ *submitted) {
			b.certificates = nil
			b.restart(t)
		}, bus.KindUnavailable, "is not held"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newApprovedBench(t, evidencetest.Options{})
			s := &submitted{Approved: b.NewApprovedFile()}
			test.change(t, b, s)
			if s.envelope == nil {
				s.envelope = s.Approve(t)
			}
			if s.state == nil {
				s.state = stateOf(t, s.Approved)
			}
			reply := b.signer.DecideApproved(t.Context(), s.envelope, s.state)
			wantRefusal(t, reply.Error, test.kind, test.reason)
			if reply.Approved != nil || b.counter(t, "refusals_total") != 1 {
				t.Errorf("got %+v, expected only a refusal that is counted", reply.Approved)
			}
			b.expectDeviceAsked(t, 0)
		})
	}
}

func TestAMissingApprovalOrDecisionIsInvalid(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	wantRefusal(t, b.signer.DecideApproved(t.Context(), nil, nil).Error, bus.KindInvalid, "missing")
	wantRefusal(t, b.signer.SignApproved(t.Context(), nil, nil).Error, bus.KindInvalid, "missing")
}

func TestADecisionHoldsOnlyTheSignaturesThatCount(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	x := b.NewApprovedFile()
	x.Approvers = []attest.SigningKey{b.Approvers[1], evidencetest.Ed25519Key(t, "stranger", "stranger"), b.Approvers[0], b.Approvers[1]}
	sent := x.Approve(t)
	expected := []attest.Signature{sent.Signatures[2], sent.Signatures[3]}
	sent.Signatures[2].KeyID = "added-on-the-way"
	reply := b.signer.DecideApproved(t.Context(), sent, stateOf(t, x))
	if reply.Error != nil {
		t.Fatal(reply.Error)
	}
	d, err := attest.ParseApprovedDecision(reply.Approved.Decision.Payload)
	testkit.Check(t, err)
	if diff := cmp.Diff(expected, d.Approval.Signatures); diff != "" {
		t.Errorf("signatures (-expected +got):\n%s", diff)
	}
}

func TestAnApprovedFileIsNotCoveredInAnIndex(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{Change: func(p *policy.Policy) {
		s := &p.Suites[0]
		s.Indexes = []policy.Index{{Name: "main", Format: policy.IndexApt, Rule: attest.IndexAll, Publishers: []string{"publisher"}}}
		s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: evidencetest.Certify(t, indexHolder).Fingerprint(), Use: policy.UseIndex, Index: "main"})
	}})
	index := &indexBench{b.bench, archive{}}
	b.certificates, b.files = append(b.certificates, certificateOf(t, indexHolder)), index.archive
	b.restart(t)
	x := b.NewApprovedFile()
	x.SetFile([]byte(hello1.Content))
	x.Approval.Name = hello1.FileName()
	b.finish(t, x)
	index.wantRefused(t, index.archive.release(b.clock, hello1), hello1.FileName(), "no decision in the log names it")

	// Nor has it taken the name from a file that is rebuilt.
	rebuilt := hello1
	rebuilt.Content = "hello, rebuilt"
	index.decided(t, rebuilt)
	index.publishIndex(t, index.archive.release(b.clock, rebuilt))
}

// twoTags returns approvals of one tag name for two commits.
func (b *approvedBench) twoTags() (first, other *evidencetest.Approved) {
	first, other = b.NewApprovedTag(), b.NewApprovedTag()
	other.SetTag(strings.Repeat("b2", 20))
	return first, other
}

func TestASignedTagHoldsItsNameUntilItIsWithdrawn(t *testing.T) {
	for name, logged := range map[string]bool{"logged": true, "kept out of the log": false} {
		t.Run(name, func(t *testing.T) {
			b := newApprovedBench(t, evidencetest.Options{})
			first, other := b.twoTags()
			b.decideApproved(t, first)
			if made := b.signApproved(t, first).Made; logged {
				b.log(t, made)
				b.state = t.TempDir() // the log is enough
			}
			b.restart(t)
			b.outlive(first, other)
			wantRefusal(t, b.submit(t, other).Error, bus.KindDenied, "tag "+evidencetest.TagName)
			forged := *other
			forged.Decision.Decided = b.clock
			forged.Sign(t)
			b.publish(t)
			wantRefusal(t, b.askToSign(t, &forged).Error, bus.KindDenied, "tag "+evidencetest.TagName)
			b.expectDeviceAsked(t, 1)
			b.withdraw(t, first)
			b.clock++
			b.finish(t, other)
		})
	}
}

func TestAnUnsignedTagHoldsItsNameUntilItsApprovalEnds(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, other := b.twoTags()
	b.decideApproved(t, first)
	wantRefusal(t, b.submit(t, other).Error, bus.KindDenied, "tag "+evidencetest.TagName)
	b.outlive(first, other)
	b.finish(t, other)
}

func TestAWithdrawalFreesTheNameOfATagAtOnce(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, other := b.twoTags()
	b.finish(t, first)
	b.withdraw(t, first)
	b.finish(t, other)
}

func TestTwoSourcesMayHaveTagsOfOneName(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, other := b.twoTags()
	other.Approval.Source = "another"
	b.submit(t, other)
	b.finish(t, first)
	b.finish(t, other)
}

func TestTwoTextsOfOneTagAreNotDecidedBeforeTheLogKnows(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, other := b.twoTags()
	for range 2 { // the answer may get lost
		if e := b.submit(t, first).Error; e != nil {
			t.Fatal(e)
		}
	}
	wantRefusal(t, b.submit(t, other).Error, bus.KindNotReady, "a moment ago with another text")
	b.clock += 600
	b.finish(t, other)
}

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
