package store_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
