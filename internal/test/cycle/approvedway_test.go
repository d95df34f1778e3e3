package cycle_test

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// approvalFixture is an installation whose suite signs a file or tag once two of its three
// approvers have approved it.
type approvalFixture struct {
	*harness.Installation

	device    *harness.Device
	approvers []attest.SigningKey
}

func newApprovalFixture(t *testing.T, o harness.Options) *approvalFixture {
	t.Helper()
	certificate, device := harness.AnotherCertificate(t)
	a := &approvalFixture{device: device}
	names := []string{"approver-1", "approver-2", "approver-3"}
	o.Also = []signer.Certificate{certificate}
	o.Change = func(p *policy.Policy) {
		for _, name := range names {
			key := evidencetest.Ed25519Key(t, "approver", name)
			a.approvers, p.Approvers = append(a.approvers, key), append(p.Approvers, key.VerifierKey)
		}
		suite := &p.Suites[0]
		for _, kind := range attest.ApprovedKinds() {
			suite.Approvals = append(suite.Approvals, policy.ApprovalRule{Kind: kind, Approvers: names, Threshold: 2})
		}
		suite.Certificates = append(suite.Certificates, policy.Certificate{Fingerprint: certificate.Certificate.Fingerprint(), Use: policy.UseApproved})
		slices.SortFunc(suite.Certificates, func(a, b policy.Certificate) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
	}
	a.Installation = harness.Start(t, o)
	return a
}

// imageApproval returns an unsigned approval of a file image.iso with the given content,
// and the file's hash state.
func (a *approvalFixture) imageApproval(t *testing.T, content string) (attest.SigningApproval, attest.State) {
	t.Helper()
	f, state, err := attest.HashArtifact(strings.NewReader(content), "image.iso", "file")
	testkit.Check(t, err)
	now := attest.At(time.Now())
	return attest.SigningApproval{
		Kind: attest.ApprovedFile, Log: a.Policy.Log.Origin, Suite: evidencetest.Suite, Name: f.Name, Size: f.Size, SHA256: f.SHA256, SHA512: f.SHA512,
		Reason: "monthly image", At: now - 60, Until: now.Add(time.Hour),
	}, state
}

// signedBy returns a submission of x, signed by the approvers at the indexes first and
// others.
func (a *approvalFixture) signedBy(t *testing.T, x attest.SigningApproval, state attest.State, first int, others ...int) bus.ApprovedSubmission {
	t.Helper()
	e, err := x.Seal(a.approvers[first])
	testkit.Check(t, err)
	for _, i := range others {
		testkit.Check(t, e.AddSignature(a.approvers[i]))
	}
	return bus.ApprovedSubmission{Approval: e, State: state}
}

func (a *approvalFixture) submitApproved(t *testing.T, q bus.ApprovedSubmission) attest.Digest {
	t.Helper()
	testkit.Check(t, a.PublisherConn.SubmitApproved(t.Context(), q))
	return q.Approval.Digest()
}

// awaitApproved waits until the approval id is in state, with a reason that contains
// reason. It fails the test if the approval is in any other state than that or
// bus.ApprovedWaiting.
func (a *approvalFixture) awaitApproved(t *testing.T, id attest.Digest, state, reason string) bus.ApprovedStatus {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	var last bus.ApprovedStatus
	for wait := 0; ; wait = 1 {
		s, err := a.PublisherConn.ApprovedStatus(ctx, id, wait)
		switch {
		case err == nil && s.State == state && strings.Contains(s.Reason, reason):
			return s
		case err == nil && s.State == bus.ApprovedWaiting:
			last = s
		case err == nil, ctx.Err() != nil, bus.KindOf(err) != bus.KindUnavailable: // the bus restarts for each policy
			t.Fatalf("approval is %s (%s), %v, after %q; expected %s (%s)", s.State, s.Reason, err, last.Reason, state, reason)
		}
	}
}

// awaitEvidence waits until the approval id is signed, verifies its evidence, and returns
// the evidence and the report. It trusts the policy pinned[0] if that is given, and
// a.Pinned otherwise.
func (a *approvalFixture) awaitEvidence(t *testing.T, id attest.Digest, pinned ...*attest.Envelope) ([]byte, *evidence.ApprovedReport) {
	t.Helper()
	a.awaitApproved(t, id, bus.ApprovedSigned, "")
	data, err := a.PublisherConn.ApprovedEvidence(t.Context(), id)
	testkit.Check(t, err)
	bundle, err := evidence.ParseApproved(data)
	testkit.Check(t, err)
	report, err := evidence.VerifyApproved(bundle, evidence.Trust{Policy: append(pinned, a.Pinned)[0]})
	testkit.Check(t, err)
	return data, report
}

func TestApprovedBytesAreSignedOnceUntilTheyAreWithdrawn(t *testing.T) {
	t.Parallel()
	a := newApprovalFixture(t, harness.Options{})
	x, state := a.imageApproval(t, "an image")
	_, otherState := a.imageApproval(t, "an imagf")
	ended, otherSuite, otherLog := x, x, x
	ended.Until, otherSuite.Suite, otherLog.Log = x.At+1, "testing", "other.example.org"
	for cause, q := range map[string]bus.ApprovedSubmission{
		"approver-2":        a.signedBy(t, x, state, 0),
		"ended":             a.signedBy(t, ended, state, 0, 1),
		"testing":           a.signedBy(t, otherSuite, state, 0, 1),
		"other.example.org": a.signedBy(t, otherLog, state, 0, 1),
		"another SHA-512":   a.signedBy(t, x, otherState, 0, 1),
	} {
		if err := a.PublisherConn.SubmitApproved(t.Context(), q); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, expected a refusal with %q", err, cause)
		}
		if _, err := a.PublisherConn.ApprovedStatus(t.Context(), q.Approval.Digest(), 0); bus.KindOf(err) != bus.KindNotFound {
			t.Errorf("the approval with %q is stored: %v", cause, err)
		}
	}

	q := a.signedBy(t, x, state, 0, 1)
	id := a.submitApproved(t, q)
	first, report := a.awaitEvidence(t, id)
	if _, err := report.CheckFile(x.Name, strings.NewReader("an image")); err != nil {
		t.Error(err)
	}
	x.Reason = "approved again"
	for _, again := range []bus.ApprovedSubmission{q, a.signedBy(t, x, state, 1, 2)} {
		if same, _ := a.awaitEvidence(t, a.submitApproved(t, again)); !bytes.Equal(same, first) {
			t.Error("the same bytes got other evidence")
		}
	}
	if made := a.device.Made.Load(); made != 1 {
		t.Errorf("the device made %d signatures, expected 1", made)
	}

	withdrawAndSettle(t, a.Installation, fileWithdrawal(t, x.SHA256, a.Admins[0]))
	wantRefused(t, a.Installation, bus.WithdrawRequest{Approved: &q}, bus.KindDenied, "a backdoor")
	if data, err := a.PublisherConn.ApprovedEvidence(t.Context(), id); data != nil || err != nil {
		t.Errorf("got %d bytes of evidence of a withdrawn file, %v", len(data), err)
	}
}
