package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var (
	tooFewBuilds     = bus.Diagnosis{Kind: bus.TooFewBuilds, Text: "Too few.", Pending: true}
	publisherDiffers = bus.Diagnosis{Kind: bus.PublisherDiffers, Text: "The publisher differs."}
)

func judging(state bus.State, found bus.Diagnosis) func(coordinator.Case, attest.Time) coordinator.Transition {
	return func(coordinator.Case, attest.Time) coordinator.Transition {
		return coordinator.Transition{State: state, Reason: "builds differ", Explanation: "alpha differs", Diagnosis: found}
	}
}

// diagnosed returns a release to which the vote of alpha has given a state and a diagnosis.
func (w *fixture) diagnosed(state bus.State, found bus.Diagnosis) attest.Digest {
	w.t.Helper()
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta", "gamma"), threshold: 1})
	w.ingest(w.vote(r.ID, "alpha", build(w.t, "content", "hello.deb")))
	_, err := w.writer.EvaluateDue(w.t.Context(), 10, judging(state, found))
	testkit.Check(w.t, err)
	return r.ID
}

// diagnoseLateVote has a rebuilder vote on a release in conflict.
func (w *fixture) diagnoseLateVote(release attest.Digest, rebuilder string, found bus.Diagnosis) {
	w.t.Helper()
	w.ingest(w.vote(release, rebuilder, build(w.t, "content", "hello.deb")))
	_, err := w.owner.Exec(w.t.Context(), `UPDATE releases SET reword_at = now() WHERE reword_at IS NOT NULL`) // as if time had passed
	testkit.Check(w.t, err)
	_, err = w.writer.Reword(w.t.Context(), 10, judging(bus.StateConflict, found))
	testkit.Check(w.t, err)
}

func (w *fixture) suspects() int {
	w.t.Helper()
	_, count, err := w.writer.Suspects(w.t.Context(), []string{suite}, time.Hour, 5)
	testkit.Check(w.t, err)
	return count
}

func TestADiagnosisIsSecretUntilTheEmbargoEnds(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	h := newHook(t, nil)
	w.tell(h.receiver())
	release := w.diagnosed(bus.StateHeld, publisherDiffers)
	if got := w.view(release).Diagnosis; got.Kind != "" {
		t.Errorf("a held release shows %+v", got)
	}
	if n := <-h.got; n.Diagnosis.Kind != "" {
		t.Errorf("a webhook hears %s", n.text)
	}
	if n := w.suspects(); n != 0 {
		t.Errorf("doctor reports %d held releases", n)
	}

	w.withdrawAsAdmin(release)
	if got := w.view(release).Diagnosis; got != publisherDiffers {
		t.Errorf("after the withdrawal: got %+v, want %+v", got, publisherDiffers)
	}
}

func TestWebhooksHearOfAConflictAgainWhenALateVoteChangesItsDiagnosis(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	h := newHook(t, nil)
	w.tell(h.receiver())
	release := w.diagnosed(bus.StateConflict, tooFewBuilds)
	if n := <-h.got; n.Diagnosis != tooFewBuilds {
		t.Errorf("after the first vote: %s", n.text)
	}
	w.diagnoseLateVote(release, "beta", publisherDiffers)
	if n := <-h.got; n.Diagnosis != publisherDiffers {
		t.Errorf("after the second vote: %s", n.text)
	}

	w.diagnoseLateVote(release, "gamma", bus.Diagnosis{Kind: bus.PublisherDiffers, Text: "Three agree."})
	w.withdrawAsAdmin(release)
	if n := <-h.got; n.State != "withdrawn" {
		t.Errorf("a vote that only confirms the diagnosis causes a notice: %s", n.text)
	}
}

func TestOnlyAnAdminsWithdrawalEndsTheWarningOfASuspect(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := w.diagnosed(bus.StateConflict, publisherDiffers)

	_, err := w.withdraw(attest.Withdrawal{Release: release, Role: attest.RolePublisher, By: "publisher-1", OnlyRelease: true})
	testkit.Check(t, err)
	if n := w.suspects(); n != 1 {
		t.Errorf("after the publisher's withdrawal: %d suspects, want 1", n)
	}

	_, err = w.withdraw(attest.Withdrawal{Release: release, Role: attest.RoleAdmin, By: "admin", OnlyRelease: true})
	testkit.Check(t, err)
	if n := w.suspects(); n != 0 {
		t.Errorf("after an admin's withdrawal: %d suspects, want none", n)
	}
}

func TestAClaimedFileIsFoundIfNoRebuilderBuiltItAndTheEmbargoIsOver(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	rebuilt := build(t, "content", "a.deb", "b.deb")
	claimed := attest.Artifacts{rebuilt.artifacts[0], build(t, "planted", "b.deb").artifacts[0]}
	s := w.submission("hello", "1.0", evidencetest.PartialClaim(t, claimed))
	_, _, err := w.writer.Enqueue(t.Context(), s, 100, false)
	testkit.Check(t, err)
	r := w.newRelease(s, rules{invited: operators("alpha", "beta"), threshold: 1})
	testkit.Check(t, w.writer.Open(t.Context(), r))
	w.ingest(w.vote(r.ID, "alpha", rebuilt))
	_, err = w.writer.EvaluateDue(t.Context(), 10, judging(bus.StateHeld, tooFewBuilds))
	testkit.Check(t, err)
	if _, err := w.writer.Contradicting(t.Context(), claimed[1].SHA256); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("under the embargo: %v", err)
	}

	w.withdrawAsAdmin(r.ID)
	if got := testkit.Must(w.writer.Contradicting(t.Context(), claimed[1].SHA256)); got != r.ID {
		t.Errorf("got release %v, want %v", got, r.ID)
	}
	if _, err := w.writer.Contradicting(t.Context(), claimed[0].SHA256); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("a file that the rebuilder built too: %v", err)
	}
}

func TestOneRebuildMakesAPublicBuildASuspectOnlyIfItIsFromGit(t *testing.T) {
	t.Parallel()
	claim := evidencetest.PartialClaim(t, build(t, "planted", "hello.deb").artifacts)
	for _, isFromGit := range []bool{true, false} {
		w := newFixture(t)
		s := w.submission("hello", "1.2", claim)
		s.Request.ClaimPublic = true
		if isFromGit {
			s.Request.Recipe = evidencetest.GitRecipe(attest.GitSource{Tag: "v1.2", Commit: commitOf(1)})
		}
		s.Envelope = testkit.Must(s.Request.Seal(ed(t, s.Request.Publisher)))
		s.Digest = s.Envelope.Digest()
		release := w.openTagged(s)
		rebuilt := build(t, "content", "hello.deb")
		w.ingest(w.vote(release, "alpha", rebuilt), w.vote(release, "beta", rebuilt))
		_, err := w.writer.EvaluateDue(t.Context(), 10, judging(bus.StateConflict, tooFewBuilds))
		testkit.Check(t, err)
		if isSuspect := w.suspects() > 0; isSuspect != isFromGit {
			t.Errorf("from Git: %t; suspect: %t", isFromGit, isSuspect)
		}
	}
}

func TestABuildThatVariesMakesNoMachineASuspect(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.diagnosed(bus.StateConflict, bus.Diagnosis{Kind: bus.NotReproducible, Text: "All differ."})
	if n := w.suspects(); n != 0 {
		t.Errorf("%d suspects, want none", n)
	}
}
