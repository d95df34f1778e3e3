package signer_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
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
