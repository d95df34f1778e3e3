package translog_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
)

// withApprovals returns a world with approvers, whose policy is entry 0 of its log.
func withApprovals(tb testing.TB) *evidencetest.World {
	tb.Helper()
	w := evidencetest.New(tb, evidencetest.Options{Approvals: true})
	w.Log.Record(tb, attest.RecordPolicy, w.Coordinator, w.Envelope)
	return w
}

// followUpTo follows a log in which only the last entry has a problem, with this text; none has
// if the text is empty. The follower that it returns has learned from stored facts.
func followUpTo(tb testing.TB, w *evidencetest.World, problem string) *translog.Follower {
	tb.Helper()
	_, facts := follow(tb, w)
	f := newFollower(tb, w.Envelope)
	for i, fact := range facts {
		if refused := problem != "" && i == len(facts)-1; refused != (fact.Problem != "") || refused && !strings.Contains(fact.Problem, problem) {
			tb.Errorf("entry %d of %d has the problem %q, expected %q in the last", i, len(facts), fact.Problem, problem)
		}
		stored, err := fact.Encode()
		if err == nil {
			fact, err = translog.ParseFact(stored)
		}
		if err = errors.Join(err, f.Learn(fact)); err != nil {
			tb.Fatal(err)
		}
	}
	return f
}

func logWithdrawnFile(tb testing.TB, w *evidencetest.World, file attest.Digest) {
	tb.Helper()
	e, err := attest.Withdrawal{Role: attest.RoleAdmin, By: w.Admins[0].Name(), File: file, Reason: "wrong", At: evidencetest.Opened}.Seal(w.Admins[0])
	if err != nil {
		tb.Fatal(err)
	}
	w.Log.Record(tb, attest.RecordWithdrawal, w.Coordinator, e)
}

// logNextPolicy logs a policy that changes nothing. The world stays with the one before.
func logNextPolicy(tb testing.TB, w *evidencetest.World) {
	tb.Helper()
	w.Log.Record(tb, attest.RecordPolicy, w.Coordinator, w.Seal(tb, next(w, w.Envelope, nil)))
}

func otherTag(w *evidencetest.World) *evidencetest.Approved {
	x := w.NewApprovedTag()
	x.SetTag(strings.Repeat("b2", 20))
	return x
}

func TestFollowerKnowsOnWhichDecisionApprovedBytesWereSigned(t *testing.T) {
	w := withApprovals(t)
	unsigned, x := w.NewApprovedFile().Sign(t), w.NewApprovedFile()
	x.Decision.Decided++
	x.Sign(t)
	logNextPolicy(t, w) // the statement of the signature may come after it
	x.Made(t)
	f := followUpTo(t, w, "")
	expected := []translog.ApprovedState{
		{Index: 1, Statement: unsigned.SealedDecision.Digest(), Decision: unsigned.Decision, Approval: x.Approval},
		{Index: 2, Statement: x.SealedDecision.Digest(), Decision: x.Decision, Approval: x.Approval, Signed: true, Signature: attest.SHA256(x.Signature)},
	}
	if diff := cmp.Diff(expected, f.DecisionsOn(x.SealedApproval.Digest())); diff != "" {
		t.Errorf("decisions (-expected +got):\n%s", diff)
	}
	if got, signed := f.SignedByApproval(x.Approval.SHA512, x.Decision.Certificate); !signed || got.Index != 2 {
		t.Errorf("signed: %v, on entry %d", signed, got.Index)
	}
	if _, signed := f.SignedByApproval(x.Approval.SHA512, w.Certificate.Fingerprint()); signed {
		t.Error("another certificate has signed too")
	}
}

func TestAnApprovedFileIsNotDecidedAndTakesNoName(t *testing.T) {
	w := withApprovals(t)
	x := w.NewApprovedFile()
	x.Sign(t).Made(t)
	f := followUpTo(t, w, "")
	for _, certificate := range []string{x.Decision.Certificate, w.Certificate.Fingerprint()} {
		if d, decided := f.FirstDecision(x.Approval.SHA512, certificate); decided {
			t.Errorf("decided for %s: %+v", certificate, d)
		}
	}
	if err := f.CheckName(evidencetest.Suite, "other", x.Approval.Name, attest.Digest{1}); err != nil {
		t.Errorf("its name: %v", err)
	}
}

func TestADecisionThatThePolicyDoesNotAllowChangesNothing(t *testing.T) {
	for problem, spoil := range map[string]func(x *evidencetest.Approved){
		"too few approvers":    func(x *evidencetest.Approved) { x.Approvers[1] = x.World.Admins[0] },
		"decided as 1 of 3":    func(x *evidencetest.Approved) { x.Decision.Threshold = 1 },
		"another log":          func(x *evidencetest.Approved) { x.Approval.Log = "log.example.com" },
		"certificate":          func(x *evidencetest.Approved) { x.Holder = evidencetest.Suite },
		"is not in the log":    func(x *evidencetest.Approved) { x.Decision.Policy = attest.Digest{1} },
		"another key than the": func(x *evidencetest.Approved) { x.Signer = evidencetest.P256Key(t, "mallory", "signer") },
	} {
		w := withApprovals(t)
		x := w.NewApprovedTag()
		spoil(x)
		x.Sign(t)
		f := followUpTo(t, w, problem)
		if _, known := f.ApprovedDecision(x.SealedDecision.Digest()); known || len(f.DecisionsOnTag(x.Approval)) > 0 {
			t.Errorf("%s: the decision counts", problem)
		}
	}
}

func TestTheSameApprovedDecisionCountsOnce(t *testing.T) {
	w := withApprovals(t)
	w.NewApprovedFile().Sign(t).Sign(t)
	followUpTo(t, w, "in the log already, at entry 1")
}

func TestOnlyOneSignatureOfApprovedBytesIsAcceptedAndOnlyOnItsDecision(t *testing.T) {
	for problem, spoil := range map[string]func(x *evidencetest.Approved){
		"not at log entry 0":   func(x *evidencetest.Approved) { x.LogIndex = 0 },
		"not at log entry 1":   func(x *evidencetest.Approved) { x.SealedDecision = x.SealedApproval },
		"but the decision":     func(x *evidencetest.Approved) { x.Decision.Certificate = x.World.Certificate.Fingerprint() },
		"another key than the": func(x *evidencetest.Approved) { x.Signer = evidencetest.P256Key(t, "mallory", "signer") },
		"already, on the decision at log entry 1": func(x *evidencetest.Approved) {
			x.Made(t)
			x.Approval.Reason, x.Decision.Approval = "again", nil
			x.Sign(t)
		},
		"late decision at log entry 3": func(x *evidencetest.Approved) {
			logNextPolicy(t, x.World)
			x.Decision.Decided++
			x.Sign(t)
		},
	} {
		w := withApprovals(t)
		x := w.NewApprovedFile().Sign(t)
		spoil(x)
		x.Made(t)
		if d, _ := followUpTo(t, w, problem).ApprovedDecision(x.SealedDecision.Digest()); d.Signed {
			t.Errorf("%s: the decision is signed", problem)
		}
	}
}

func TestATagNameStandsForOneText(t *testing.T) {
	type approved = evidencetest.Approved
	afterEnd := func(first, second *approved) {
		second.Approval.Until, second.Decision.Decided = first.Approval.Until+60, first.Approval.Until
	}
	for name, c := range map[string]struct {
		between func(first, second *approved)
		problem string
	}{
		"while the first is approved": {func(_, _ *approved) {}, "is approved with other content until"},
		"in another spelling":         {func(_, second *approved) { second.Approval.Source = strings.ToUpper(evidencetest.Source) }, "other content"},
		"after the first was signed": {func(first, second *approved) {
			first.Made(t)
			afterEnd(first, second)
		}, "was signed with other content (log entry 1)"},
		"after the first ended unsigned": {afterEnd, ""},
		"after the first was withdrawn": {func(first, _ *approved) {
			first.Made(t)
			logWithdrawnFile(t, first.World, first.Approval.SHA256)
		}, ""},
		"in another project": {func(_, second *approved) { second.Approval.Source = "other" }, ""},
		"with the same text": {func(first, second *approved) {
			second.Approval = first.Approval
			second.Approval.Reason = "again"
		}, ""},
	} {
		w := withApprovals(t)
		first, second := w.NewApprovedTag().Sign(t), otherTag(w)
		c.between(first, second)
		second.Sign(t)
		err := followUpTo(t, w, c.problem).CheckTag(second.Approval, second.Decision.Decided)
		if errors.Is(err, translog.ErrTagTaken) != (c.problem != "") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestALateDecisionHoldsNoTagName(t *testing.T) {
	w := withApprovals(t)
	logNextPolicy(t, w)
	x := w.NewApprovedTag().Sign(t)
	f := followUpTo(t, w, "")
	if d, known := f.ApprovedDecision(x.SealedDecision.Digest()); !known || !d.Late {
		t.Errorf("decision %+v", d)
	}
	if err := f.CheckTag(otherTag(w).Approval, x.Decision.Decided); err != nil {
		t.Error(err)
	}
}

func TestOnlyAdminsWithdrawApprovedBytesWithARelease(t *testing.T) {
	w := withApprovals(t)
	x, release := w.NewApprovedFile(), w.Open(t, evidencetest.Suite, "images", 1)
	release.Decide(t, w, evidencetest.File(t, "other.iso", string(x.Content)))
	e, err := attest.Withdrawal{Role: attest.RolePublisher, By: w.Publisher.Name(), Release: release.ID, Reason: "wrong", At: evidencetest.Opened}.Seal(w.Publisher)
	if err != nil {
		t.Fatal(err)
	}
	w.Log.Record(t, attest.RecordWithdrawal, w.Coordinator, e)
	if got, withdrawn := followUpTo(t, w, "").WithdrawnApproval(x.Approval); withdrawn {
		t.Errorf("withdrawn by %+v", got)
	}
	at := w.Withdraw(t, release.ID)
	if got, withdrawn := followUpTo(t, w, "").WithdrawnApproval(x.Approval); !withdrawn || got.Index != at {
		t.Errorf("withdrawn: %v, by %+v", withdrawn, got)
	}
}
