package store_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARefusedReleaseIsOpenedAgainOnlyUnderANewerPolicy(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.logged(2, fingerprint, second)
	const why = "certificate " + fingerprint + " is removed"
	for i, j := range w.jobs() {
		superseded := i == 1
		if superseded {
			w.addPolicy(2)
		}
		testkit.Check(t, w.writer.RefuseJob(t.Context(), j, why))
		if v := w.view(j.Release); v.State != bus.StateExpired || v.Final == superseded || !strings.HasPrefix(v.Reason, why) {
			t.Errorf("superseded %t: %s, final %t: %s", superseded, v.State, v.Final, v.Reason)
		}
		if err := w.writer.FinishJob(t.Context(), w.made(j)); !errors.Is(err, coordinator.ErrTooLate) {
			t.Errorf("signatures after the refusal: got %v, want ErrTooLate", err)
		}
	}
	if wanted, jobs := w.count(`SELECT count(*) FROM request_progress WHERE wanted`), len(w.jobs()); wanted != 1 || jobs != 0 {
		t.Errorf("%d attempts follow and %d jobs are left, want 1 and 0", wanted, jobs)
	}
}

func TestAReleaseThatIsNotSignedIsReportedUntilItIsRequestedAgain(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	want := func(n int, why string) {
		t.Helper()
		if s := testkit.Must(w.writer.Unsignable(t.Context(), 5)); s.Count != n || n > 0 && s.Releases[0].Why != why {
			t.Errorf("got %+v, want %d with %q", s, n, why)
		}
	}
	v := w.view(w.logged(1, fingerprint)[0])
	testkit.Check(t, w.writer.RetryJob(t.Context(), w.jobs()[0], "revoked", w.now()))
	j := w.jobs()[0]
	want(0, "")
	testkit.Must(w.owner.Exec(t.Context(), `UPDATE releases SET logged_at = logged_at - interval '1 minute'`))
	want(1, "revoked")
	testkit.Check(t, w.writer.RefuseJob(t.Context(), j, "removed"))
	want(1, "removed")
	again := w.submission(v.Source, v.Version, &attest.Claim{Salt: attest.Digest{1}, Set: attest.Digest{2}})
	_, _, err := w.writer.Enqueue(t.Context(), again, 10, false)
	testkit.Check(t, err)
	testkit.Check(t, w.writer.Open(t.Context(), w.newRelease(again, rules{invited: operators("alpha"), threshold: 1})))
	want(0, "")
}

func TestWhatAdminsWithdrawOrLiftIsUnpublishedUntilACheckpointCoversIt(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	publish := func(what string, want bool) {
		t.Helper()
		before := testkit.Must(w.writer.UnpublishedWithdrawal(t.Context()))
		w.publish()
		if after := testkit.Must(w.writer.UnpublishedWithdrawal(t.Context())); before != want || after {
			t.Errorf("%s: unpublished %t, and %t after the checkpoint", what, before, after)
		}
	}
	testkit.Must(w.withdraw(attest.Withdrawal{Release: w.logged(1, fingerprint)[0], Role: attest.RolePublisher, By: "publisher-1"}))
	publish("a publisher's withdrawal", false)
	withdrawal := testkit.Must(w.withdrawFile(attest.Digest{1}, attest.At(w.now())))
	publish("an admin's withdrawal", true)
	testkit.Check(t, w.lift(1, withdrawal))
	publish("its lifting", true)
}

func TestASentenceOfAnOlderReplicaHasNoCode(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := w.logged(1, fingerprint)[0]
	testkit.Check(t, w.writer.RefuseJob(t.Context(), w.jobs()[0], "no"))
	before := w.view(release).Code.Kind
	w.count(`UPDATE releases SET explanation = 'another reason' RETURNING 1`)
	if after := w.view(release).Code.Kind; before != policy.ReasonSignerRefuses || after != "" {
		t.Errorf("got %q and then %q, want a code and then none", before, after)
	}
}

func TestACodeIsUnderTheSameEmbargoAsItsSentence(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1", rules{invited: operators("alpha", "beta"), threshold: 2, retries: 1})
	w.count(`UPDATE releases SET due_at = now() RETURNING 1`)
	testkit.Must(w.writer.EvaluateDue(t.Context(), 1, func(coordinator.Case, attest.Time) coordinator.Transition {
		return coordinator.Transition{
			State: bus.StateExpired, Retry: true,
			Reason: "public", ReasonCode: policy.ReasonCode{Detail: "\f" + r.ID.String()},
			Explanation: "secret", ExplanationCode: policy.ReasonCode{Differ: true},
		}
	}))
	if got := w.view(r.ID).Code; got != (policy.ReasonCode{Detail: "\f…"}) {
		t.Errorf("under the embargo: %+v", got)
	}
	testkit.Check(t, w.writer.Abandon(t.Context(), w.view(r.ID).Request, "no such suite"))
	if got := w.view(r.ID).Code; got != (policy.ReasonCode{Differ: true, Abandoned: true}) {
		t.Errorf("after it: %+v", got)
	}
}
