package store_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The votes of a fixture say that they were built years ago.
func TestTheCoordinatorDatesABackdatedVoteByItsArrival(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 1})
	w.ingest(w.vote(r.ID, "alpha", build(t, "content", "hello.deb")))

	var finished attest.Time
	_, err := w.writer.EvaluateDue(t.Context(), 1, func(k coordinator.Case, _ attest.Time) coordinator.Transition {
		finished = k.Votes[0].Finished
		return coordinator.Transition{State: bus.StateBuilding}
	})
	testkit.Check(t, err)

	if finished < r.Opening.Opened {
		t.Errorf("the vote counts from %v, which is before the opening at %v", finished, r.Opening.Opened)
	}
}

func TestACaseHasTheVotesOfOtherReleasesOfTheSameBuildOnly(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	// Each release gets one vote, by a rebuilder that is named after the difference from the judged release.
	openAndVote := func(rebuilder string, change func(*attest.Request)) attest.Digest {
		r := w.submission("hello", "1.0", nil).Request
		r.Inputs = attest.SHA256([]byte(rebuilder))
		r.Recipe.Parameters = map[string]string{"build": "any"}
		change(&r)
		sealed := testkit.Must(r.Seal(ed(t, r.Publisher)))
		s := coordinator.Submission{Digest: sealed.Digest(), Envelope: sealed, Request: r}
		_, _, err := w.writer.Enqueue(t.Context(), s, 100, false)
		testkit.Check(t, err)
		release := w.newRelease(s, rules{invited: operators(rebuilder), threshold: 1})
		release.Suite = r.Suite
		testkit.Check(t, w.writer.Open(t.Context(), release))
		w.ingest(w.vote(release.ID, rebuilder, build(t, rebuilder, "hello.deb")))
		return release.ID
	}
	openAndVote("request", func(*attest.Request) {})
	openAndVote("publisher", func(r *attest.Request) { r.Publisher = "publisher-2" })
	openAndVote("whole-source", func(r *attest.Request) { r.Recipe.Parameters = nil })
	openAndVote("part", func(r *attest.Request) { r.Recipe.Parameters["build"] = "all" })
	openAndVote("suite", func(r *attest.Request) { r.Suite = "other" })
	openAndVote("source", func(r *attest.Request) { r.Source = "other" })
	openAndVote("version", func(r *attest.Request) { r.Version = "2.0" })
	openAndVote("architecture", func(r *attest.Request) { r.Architecture = "arm64" })
	judged := openAndVote("own", func(*attest.Request) {})

	var got []string
	_, err := w.writer.EvaluateDue(t.Context(), 100, func(k coordinator.Case, at attest.Time) coordinator.Transition {
		if k.Release == judged {
			for _, vote := range k.Earlier {
				got = append(got, vote.Rebuilder)
			}
		}
		return judge(2)(k, at)
	})
	testkit.Check(t, err)
	slices.Sort(got)
	if want := []string{"publisher", "request", "whole-source"}; !slices.Equal(got, want) {
		t.Errorf("the case has the earlier votes of %v, want %v", got, want)
	}
}

// told is what a release's page says, beside its state.
type told struct {
	State  bus.State
	Reason string
	Gamma  policy.View
}

func (w *fixture) told(release attest.Digest) told {
	w.t.Helper()
	v := w.view(release)
	return told{v.State, v.Reason, v.Votes[2].View}
}

// reword has a judge that knows of late statements look at what is due.
func (w *fixture) reword(verdict coordinator.Transition) int {
	w.t.Helper()
	n, err := w.writer.Reword(w.t.Context(), 100, func(c coordinator.Case, at attest.Time) coordinator.Transition {
		if at.IsZero() || at > attest.At(w.now()) || len(c.Votes) != 2 {
			w.t.Errorf("judged as of %v, with %d votes that count", at, len(c.Votes))
		}
		verdict.Explanation = "nobody was late"
		verdict.Views = []policy.View{policy.ViewAgrees, policy.ViewAgrees, policy.ViewPending}
		for _, v := range c.Late {
			verdict.Explanation, verdict.Views[2] = v.Rebuilder+" was late", policy.ViewDiffers
		}
		return verdict
	})
	testkit.Check(w.t, err)
	return n
}

func TestALateStatementChangesTheWordsOfASignedReleaseAndNotItsState(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta", "gamma"), threshold: 2})
	b := build(t, "content", "file.deb")
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	w.decide(r.ID, fingerprint)
	w.publish()
	testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(w.jobs()[0])))
	if diff := cmp.Diff(told{bus.StateSigned, "alpha and beta agree", policy.ViewPending}, w.told(r.ID)); diff != "" {
		t.Errorf("signed (-want +got):\n%s", diff)
	}
	w.ingest(w.vote(r.ID, "gamma", build(t, "other", "file.deb")))
	if due, err := w.writer.NextDue(t.Context(), coordinator.TopicReword); err != nil || due.IsZero() {
		t.Fatalf("a late vote is to be told at %v, %v", due, err)
	}
	_, err := w.owner.Exec(t.Context(), `UPDATE releases SET reword_at = now() WHERE reword_at IS NOT NULL`) // as if time had passed
	testkit.Check(t, err)
	if n := w.reword(coordinator.Transition{Close: true}); n != 1 {
		t.Fatalf("%d releases told anew, want 1", n)
	}
	if diff := cmp.Diff(told{bus.StateSigned, "gamma was late", policy.ViewDiffers}, w.told(r.ID)); diff != "" {
		t.Errorf("after a late vote (-want +got):\n%s", diff)
	}
	if n := w.reword(coordinator.Transition{Close: true}); n != 0 {
		t.Errorf("%d releases told a second time", n)
	}
}

func TestWhatACoordinatorWithoutWordsClosesIsToldByOneThatHasThem(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta", "gamma"), threshold: 2})
	b := build(t, "content", "file.deb")
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	// As 39ce7ac writes it, which may go on for a while after the schema was brought up to date.
	_, err := w.owner.Exec(t.Context(), `
		UPDATE releases SET reason = 'agreed', due_at = NULL, closed_at = now(), agreed_set = $2, claimable_at = now(), fence = fence + 1
		 WHERE id = $1`, r.ID[:], b.set[:])
	testkit.Check(t, err)
	if n := w.reword(coordinator.Transition{Close: true}); n != 1 {
		t.Errorf("%d releases told anew, want 1", n)
	}
	if n := w.reword(coordinator.Transition{Close: true}); n != 0 {
		t.Errorf("%d releases told a second time", n)
	}
}

func TestTheNextAttemptWaitsForItsTime(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta", "gamma"), threshold: 2, retries: 1})
	w.ingest(w.report(r.ID, "alpha", attest.InfraError), w.report(r.ID, "beta", attest.InfraError))
	again := attest.At(w.now()).Add(time.Hour)
	_, err := w.writer.EvaluateDue(t.Context(), 10, func(coordinator.Case, attest.Time) coordinator.Transition {
		return coordinator.Transition{State: bus.StateExpired, Reason: "disks are full", Retry: true, Again: again}
	})
	testkit.Check(t, err)
	if v, want := w.view(r.ID), "disks are full; attempt 2 follows at "+again.Time().Format("15:04 UTC"); v.Reason != want || v.Final || v.Disclosed {
		t.Errorf("reason %q, final %v, disclosed %v; want %q", v.Reason, v.Final, v.Disclosed, want)
	}
	if waiting, _, err := w.writer.Unopened(t.Context(), 10, 0); err != nil || len(waiting) != 0 {
		t.Errorf("%d attempts may begin before their time, %v", len(waiting), err)
	}
	if due, err := w.writer.NextDue(t.Context(), coordinator.TopicRetry); err != nil || !due.Equal(again.Time()) {
		t.Errorf("next attempt due at %v, want %v: %v", due, again, err)
	}
}
