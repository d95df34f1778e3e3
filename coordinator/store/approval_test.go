package store_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// approval is an approval as it is delivered. The store does not judge its signatures.
type approval struct {
	attest.SigningApproval

	envelope *attest.Envelope
	state    attest.State
}

func (a approval) id() attest.Digest { return a.envelope.Digest() }

func (w *fixture) sealApproval(a attest.SigningApproval, state attest.State) approval {
	w.t.Helper()
	a.Log, a.Suite, a.At = "log.example.org", suite, attest.At(w.now())
	a.Until = a.At.Add(time.Hour)
	e, err := a.Seal(ed(w.t, "alice"))
	testkit.Check(w.t, err)
	return approval{a, e, state}
}

func (w *fixture) fileApproval(content, reason string) approval {
	w.t.Helper()
	f, state, err := attest.HashArtifact(strings.NewReader(content), "image.iso", "file")
	testkit.Check(w.t, err)
	return w.sealApproval(attest.SigningApproval{Kind: attest.ApprovedFile, Name: f.Name, Size: f.Size, SHA256: f.SHA256, SHA512: f.SHA512, Reason: reason}, state)
}

func (w *fixture) tagApproval(source, message string) approval {
	w.t.Helper()
	text, err := attest.Tag{Commit: strings.Repeat("a", 40), Name: "v1", Tagger: "Team", Email: "team@example.org", At: 1 << 30, Zone: "+0000", Message: message + "\n"}.Text()
	testkit.Check(w.t, err)
	a := attest.SigningApproval{Reason: "release"}
	testkit.Check(w.t, a.SetTag(source, text))
	return w.sealApproval(a, nil)
}

func (w *fixture) deliverApproval(a approval) error {
	return w.writer.RequestApproved(w.t.Context(), a.envelope, a.SigningApproval, a.state)
}

func (w *fixture) claimApprovals(lease time.Duration) []coordinator.ApprovedJob {
	w.t.Helper()
	jobs, err := w.writer.ClaimApproved(w.t.Context(), 100, lease)
	testkit.Check(w.t, err)
	return jobs
}

// claimApproval expects that only this approval is due.
func (w *fixture) claimApproval(a approval) coordinator.ApprovedJob {
	w.t.Helper()
	jobs := w.claimApprovals(time.Minute)
	if len(jobs) != 1 || jobs[0].Envelope.Digest() != a.id() {
		w.t.Fatalf("%d approvals are due, expected only %s", len(jobs), a.id().Short())
	}
	return jobs[0]
}

func (w *fixture) approvedDecision(a approval, at attest.Time) coordinator.ApprovedDecision {
	w.t.Helper()
	d := attest.ApprovedDecision{
		Signer: w.signer.Name(), Approval: a.envelope, Approvers: []string{"alice"}, Threshold: 1, Eligible: 1,
		Certificate: fingerprint, Decided: at, Policy: w.policy, PolicySerial: 1,
	}
	e, err := d.Seal(w.signer)
	testkit.Check(w.t, err)
	return coordinator.ApprovedDecision{Envelope: e, Decision: d, Entry: w.entry(e, w.signer)}
}

// decideApproval delivers an approval, and returns the job that is to sign its published decision.
func (w *fixture) decideApproval(a approval) coordinator.ApprovedJob {
	w.t.Helper()
	testkit.Check(w.t, w.deliverApproval(a))
	testkit.Check(w.t, w.writer.DecideApproved(w.t.Context(), w.claimApproval(a), w.approvedDecision(a, a.At)))
	w.publish()
	return w.claimApproval(a)
}

func (w *fixture) finishApproval(a approval, decision attest.Digest) error {
	w.t.Helper()
	_, index, err := w.writer.ApprovedDecision(w.t.Context(), decision)
	testkit.Check(w.t, err)
	e, err := attest.ApprovedSigned{Signer: w.signer.Name(), Decision: decision, LogIndex: index, Certificate: fingerprint, Signature: decision}.Seal(w.signer)
	testkit.Check(w.t, err)
	return w.writer.FinishApproved(w.t.Context(), a.id(), coordinator.SignedApproved{
		Decision: decision, Certificate: []byte("certificate"), Signature: []byte("signature"), Entry: w.entry(e, w.signer), Evidence: decision[:],
	})
}

func (w *fixture) expectApproval(a approval, state, reason string) *bus.ApprovedStatus {
	w.t.Helper()
	s, err := w.writer.ApprovedStatus(w.t.Context(), a.id())
	testkit.Check(w.t, err)
	if s.State != state || !strings.Contains(s.Reason, reason) {
		w.t.Errorf("approval is %s (%s), expected %s (%s)", s.State, s.Reason, state, reason)
	}
	return s
}

func expectDenied(t *testing.T, err error, cause string) {
	t.Helper()
	if bus.KindOf(err) != bus.KindDenied || !strings.Contains(err.Error(), cause) {
		t.Errorf("got %v, expected a refusal with %q", err, cause)
	}
}

func TestAnApprovalIsPublicAndSignedOnlyAfterItsDecisionIsPublished(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	a := w.fileApproval("image", "monthly image")
	testkit.Check(t, w.deliverApproval(a))
	lost := w.claimApprovals(0)[0]
	j := w.claimApproval(a)
	if !bytes.Equal(j.State, a.state) {
		t.Error("the job lacks the hash state")
	}
	d := w.approvedDecision(a, a.At)
	if err := w.writer.DecideApproved(t.Context(), lost, d); !errors.Is(err, coordinator.ErrFenced) {
		t.Errorf("deciding with a lost lease: %v", err)
	}
	testkit.Check(t, w.writer.DecideApproved(t.Context(), j, d))
	w.expectApproval(a, bus.ApprovedWaiting, "waiting for the log")
	if len(w.claimApprovals(0)) != 0 || w.count(`SELECT count(*) FROM public_face.approved`) != 0 {
		t.Error("the approval is due or public before the log shows its decision")
	}
	w.publish()
	j = w.claimApproval(a)
	w.expectApproval(a, bus.ApprovedWaiting, "waiting for the signature")

	// The signer may repeat its decision.
	leaves := w.count(`SELECT count(*) FROM log_leaves`)
	testkit.Check(t, w.writer.RetryApproved(t.Context(), j, "late", w.now(), true))
	testkit.Check(t, w.writer.DecideApproved(t.Context(), w.claimApproval(a), d))
	for range 2 {
		testkit.Check(t, w.finishApproval(a, j.Decision))
		testkit.Check(t, w.deliverApproval(a))
	}
	w.expectApproval(a, bus.ApprovedSigned, "signed")
	if more := w.count(`SELECT count(*) FROM log_leaves`) - leaves; more != 1 {
		t.Errorf("%d further log entries, expected only the one about the signature", more)
	}
	if w.count(`SELECT count(hash_state) FROM approval_progress`) != 0 {
		t.Error("the hash state is stored after the signature")
	}
	if _, err := w.reader.ByArtifact(t.Context(), a.SHA256); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("the approved file is found as an artifact: %v", err)
	}
	refusedWith(t, w.owner, restrictViolation, `UPDATE approval_progress SET reason = ''`)

	late := w.fileApproval("another image", "monthly image")
	testkit.Check(t, w.deliverApproval(late))
	j = w.claimApproval(late)
	w.addPolicy(2)
	if err := w.writer.DecideApproved(t.Context(), j, w.approvedDecision(late, late.At)); !errors.Is(err, coordinator.ErrSuperseded) {
		t.Errorf("storing a decision after the next policy: %v", err)
	}
}

func TestARefusalDoesNotEndAnApprovalThatCameWithOtherSignatures(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	a := w.fileApproval("image", "monthly image")
	j := w.decideApproval(a)
	testkit.Check(t, a.envelope.AddSignature(ed(t, "bob")))
	testkit.Check(t, w.deliverApproval(a))
	testkit.Check(t, w.writer.RefuseApproved(t.Context(), j, "alice was removed"))
	j = w.claimApproval(a)
	if len(j.Envelope.Signatures) != 2 || !j.Decision.IsZero() || j.Decisions != 1 {
		t.Errorf("job with %d signatures, decision %v of %d", len(j.Envelope.Signatures), j.Decision, j.Decisions)
	}
	testkit.Check(t, w.writer.RefuseApproved(t.Context(), j, "bob was removed"))
	w.expectApproval(a, bus.ApprovedRefused, "bob was removed")

	testkit.Check(t, w.deliverApproval(a))
	j = w.claimApproval(a)
	if !bytes.Equal(j.State, a.state) || j.Attempts != 1 || j.Decisions != 0 {
		t.Errorf("the refused approval does not begin again: %+v", j)
	}
}

func TestApprovalsOfTheSameBytesHaveOneSignature(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	first, again, third := w.fileApproval("image", "first"), w.fileApproval("image", "again"), w.fileApproval("image", "third")
	j := w.decideApproval(first)
	testkit.Check(t, w.writer.RefuseApproved(t.Context(), j, "the answer was lost"))
	own := w.decideApproval(again).Decision
	if err := w.writer.ShareApproved(t.Context(), again.id(), j.Decision); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("sharing a signature that is not stored: %v", err)
	}
	testkit.Check(t, w.finishApproval(again, j.Decision))
	testkit.Check(t, w.deliverApproval(third))
	testkit.Check(t, w.writer.ShareApproved(t.Context(), third.id(), j.Decision))
	for a, earlier := range map[*approval]attest.Digest{&first: {}, &again: first.id(), &third: first.id()} {
		bundle, err := w.writer.ApprovedEvidence(t.Context(), a.id())
		if s := w.expectApproval(*a, bus.ApprovedSigned, ""); err != nil || s.Earlier != earlier || !bytes.Equal(bundle, j.Decision[:]) {
			t.Errorf("approval %q: earlier one %v, evidence %x, %v", a.Reason, s.Earlier, bundle, err)
		}
	}
	wantRefused(t, w.finishApproval(again, own), uniqueViolation, "a second signature of the same bytes")

	other := w.fileApproval("another image", "first")
	testkit.Check(t, w.deliverApproval(other))
	if err := w.writer.ShareApproved(t.Context(), other.id(), j.Decision); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("sharing the signature of other bytes: %v", err)
	}
}

func TestADecidedTagHoldsItsNameUntilItEndsAndASignedOneUntilItIsWithdrawn(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	first, other := w.tagApproval("hello", "first"), w.tagApproval("Hello", "other")
	testkit.Check(t, w.deliverApproval(other))
	rival := w.claimApproval(other)
	j := w.decideApproval(first)
	expectDenied(t, w.writer.DecideApproved(t.Context(), rival, w.approvedDecision(other, other.At)), "is decided with other content")
	expectDenied(t, w.deliverApproval(other), "is decided with other content")
	testkit.Check(t, w.deliverApproval(w.tagApproval("another-project", "other")))
	w.claimApprovals(time.Minute)

	later := other
	later.Until = first.Until + 60
	var err error
	later.envelope, err = later.Seal(ed(t, "alice"))
	testkit.Check(t, err)
	_, err = w.withdrawFile(first.SHA256, first.At)
	testkit.Check(t, err)
	testkit.Check(t, w.deliverApproval(later))
	withdrawals, err := w.writer.Withdrawable(t.Context(), first.SHA256)
	testkit.Check(t, err)
	testkit.Check(t, w.lift(1, withdrawals.Withdrawals[0].Digest()))
	afterTheEnd := w.approvedDecision(later, first.Until)
	testkit.Check(t, w.writer.DecideApproved(t.Context(), w.claimApproval(later), afterTheEnd))

	testkit.Check(t, w.finishApproval(first, j.Decision))
	w.publish()
	expectDenied(t, w.writer.DecideApproved(t.Context(), w.claimApproval(later), afterTheEnd), "is signed with other content")
}

func TestAnAdminsWithdrawalStopsAnApprovalAtEveryStepUntilItIsLifted(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	a := w.fileApproval("image", "monthly image")
	j := w.decideApproval(a)
	again := w.fileApproval("image", "again")
	testkit.Check(t, w.deliverApproval(again))
	undecided := w.claimApprovals(0)[0]
	withdrawal, err := w.withdrawFile(a.SHA256, a.At)
	testkit.Check(t, err)
	const cause = "withdrawn by admin alice: malware"
	expectDenied(t, w.deliverApproval(a), cause)
	expectDenied(t, w.writer.DecideApproved(t.Context(), undecided, w.approvedDecision(again, a.At)), cause)
	if got := w.claimApproval(again).Withdrawn; got != cause {
		t.Errorf("the job says %q about the withdrawal", got)
	}
	expectDenied(t, w.finishApproval(a, j.Decision), cause)
	w.expectApproval(a, bus.ApprovedRefused, cause)
	testkit.Check(t, w.lift(1, withdrawal))
	testkit.Check(t, w.finishApproval(a, j.Decision))
	w.expectApproval(a, bus.ApprovedSigned, "signed")
}

func TestOnlyAnAdminsWithdrawalOfAReleaseStopsAnApprovalOfItsFile(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	release := w.closed("publisher-1", "1.0", b)
	w.decide(release, fingerprint)
	a := w.fileApproval("", "urgent fix")
	a.SHA256 = b.artifacts[0].SHA256
	a = w.sealApproval(a.SigningApproval, a.state)
	_, err := w.withdraw(attest.Withdrawal{Role: attest.RolePublisher, By: "publisher-1", Release: release})
	testkit.Check(t, err)
	testkit.Check(t, w.deliverApproval(a))
	w.expectApproval(a, bus.ApprovedWaiting, "")
	_, err = w.withdraw(attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: release})
	testkit.Check(t, err)
	w.expectApproval(a, bus.ApprovedRefused, "withdrawn by admin alice")
}

func TestReceiversHearOfPublicApprovalsInAFormOfTheirOwn(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	h := newHook(t, nil)
	w.tell(h.receiver())
	private := w.fileApproval("not decided", "monthly image")
	testkit.Check(t, w.deliverApproval(private))
	testkit.Check(t, w.writer.RefuseApproved(t.Context(), w.claimApproval(private), "too few"))

	a := w.tagApproval("hello", "first")
	j := w.decideApproval(a)
	testkit.Check(t, w.writer.RefuseApproved(t.Context(), j, "the device failed"))
	testkit.Check(t, w.finishApproval(a, j.Decision))
	_, err := w.withdrawFile(a.SHA256, a.At)
	testkit.Check(t, err)
	var results []string
	for range 3 {
		n := <-h.got
		results = append(results, n.Result)
		if n.Schema != "reprosign.approved-notice.v1" || n.Approval != a.id() || n.Kind != "tag" || n.Name != "v1" || n.Source != "hello" || n.SHA256 != a.SHA256 ||
			n.State != "" || !n.Release.IsZero() || n.Link != "https://reprosign.example.org/approvals/"+a.id().String() {
			t.Errorf("notice %s", n.text)
		}
	}
	if expected := []string{"refused", "signed", "withdrawn"}; !slices.Equal(results, expected) {
		t.Errorf("results %q, expected %q", results, expected)
	}
}
