package policy_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestProgressSaysWhoIsWaitedForUntilWhenAndWhatHappensThen(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		votes   []policy.Vote
		attempt int
		want    string
	}{
		"nobody has answered":            {nil, 1, "0 of 3 operators have answered, 2 must agree; waiting for alpha, beta, gamma" + untilDeadline},
		"enough agree":                   {votes(built("alpha", "x"), built("beta", "x")), 1, "2 of 3 operators agree; waiting for gamma until 23:43 UTC, then it is signed without it"},
		"two answered, and not alike":    {votes(built("alpha", "x"), built("beta", "y")), 1, "2 of 3 operators have answered, 2 must agree; waiting for gamma" + untilDeadline},
		"in the last attempt":            {votes(built("alpha", "x")), 3, "1 of 3 operators has answered, 2 must agree; waiting for beta, gamma until 2023-11-15 01:13 UTC, then it ends unsigned"},
		"more differ than are allowed":   {votes(built("alpha", "x"), built("beta", "x"), built("gamma", "y")), 1, "more operators differ than the suite allows; held" + untilDeadline},
		"what reports quote is left out": {votes(contradiction("alpha")), 1, "1 of 3 operators has answered, 2 must agree; alpha failed to build: source or files are not what the request says; waiting for beta, gamma" + untilDeadline},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := evaluation{votes: test.votes}.build()
			c.Opening.Attempt = test.attempt
			if diff := cmp.Diff(test.want, policy.Evaluate(c, opened).Progress); diff != "" {
				t.Errorf("progress (-want +got):\n%s", diff)
			}
		})
	}
}

func TestProgressIsTheSameWhateverSetsWereVotedFor(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c, at := drawCase(t), drawTime(t)
		open := func(v policy.Verdict) bool {
			return v.Outcome == policy.Waiting && len(v.Agree) < v.Threshold && len(v.Equivocated) == 0
		}
		for i := range c.Policy.Rebuilders { // dissent under a lapsed key is an answer, agreement is none
			c.Policy.Rebuilders[i].ValidUntil = c.Policy.Expires
		}
		before := policy.Evaluate(c, at)
		c.Votes = slices.Clone(c.Votes)
		sets := map[string]attest.Digest{} // by operator, so that nobody equivocates
		for i, v := range c.Votes {
			r, err := c.Policy.Rebuilder(v.Rebuilder)
			if err != nil || v.Outcome != attest.Built {
				continue
			}
			if _, drawn := sets[r.Operator]; !drawn {
				sets[r.Operator] = digest(rapid.SampledFrom([]string{"x", "y", "z"}).Draw(t, "set"))
			}
			c.Votes[i].Set = sets[r.Operator]
		}
		after := policy.Evaluate(c, at)
		if !open(before) || !open(after) {
			t.Skip("decidable, or held")
		}
		if diff := cmp.Diff(before.Progress, after.Progress) + cmp.Diff(before.ProgressCode, after.ProgressCode); diff != "" {
			t.Errorf("progress tells who voted alike:\n%s", diff)
		}
	})
}

func TestWhatComesLateChangesWordsAndViewsAndNoOutcome(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		late    []policy.Vote
		view    policy.View
		explain string
	}{
		"agrees":               {votes(built("gamma", "x")), policy.ViewAgrees, "2 of 3 operators agree; gamma agrees, too late to count"},
		"differs":              {votes(built("gamma", "y")), policy.ViewDiffers, "2 of 3 operators agree; gamma differs, too late to count"},
		"could not build":      {votes(report("gamma", attest.TimedOut)), policy.ViewBuildFailed, "2 of 3 operators agree; gamma reported a failure, too late to count"},
		"takes its vote back":  {votes(built("beta", "y")), policy.ViewEquivocated, "2 of 3 operators agree; beta voted for another set afterwards; no answer from gamma"},
		"votes twice":          {votes(built("gamma", "x"), built("gamma", "y")), policy.ViewEquivocated, "2 of 3 operators agree; gamma voted for two sets, too late to count"},
		"repeats its own vote": {votes(built("beta", "x")), policy.ViewAgrees, "2 of 3 operators agree; no answer from gamma"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := evaluation{votes: votes(built("alpha", "x"), built("beta", "x"))}.build()
			before := policy.Evaluate(c, opened+settle)
			c.Late = test.late
			after := policy.Evaluate(c, opened+settle)
			if view := after.Views[test.late[0].Rebuilder]; after.Explanation != test.explain || view != test.view {
				t.Errorf("%q, its view %s; want %q, %s", after.Explanation, view, test.explain, test.view)
			}
			after.Explanation, after.Progress, after.Views = before.Explanation, before.Progress, before.Views
			after.ExplanationCode = before.ExplanationCode
			if diff := cmp.Diff(before, after); diff != "" {
				t.Errorf("more than words changed:\n%s", diff)
			}
		})
	}
}

func TestIdenticalBuildsThatAreNotTheClaimDiffer(t *testing.T) {
	t.Parallel()
	c := evaluation{change: claim("c"), votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x"))}.build()
	v := policy.Evaluate(c, opened)
	for who, view := range v.Views {
		if view != policy.ViewDiffers {
			t.Errorf("%s %s", who, view)
		}
	}
	if !strings.HasPrefix(v.Explanation, "a rebuilt file differs from the one that the publisher built (3 of 3 operators built the same)") {
		t.Error(v.Explanation)
	}
	c.Request.ClaimPublic = true
	if got := policy.Evaluate(c, opened).Explanation; !strings.HasPrefix(got, "a rebuilt file differs from the published one") {
		t.Errorf("with a public claim: %s", got)
	}
	c.Policy.Suites[0].Backends = []string{attest.GitBackend}
	c.Request.Recipe = attest.Recipe{Backend: attest.GitBackend}
	if got := policy.Evaluate(c, opened).Explanation; got != v.Explanation {
		t.Errorf("with a public claim for a Git tag: %s", got)
	}
}

func TestLateVotesAreComparedWithTheClaimedFiles(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"b", "z"} {
		for _, claimed := range []string{"x", "y"} {
			c := evaluation{change: claimA, votes: votes(built("alpha", other))}.build()
			c.Late = votes(built("beta", claimed), built("gamma", other))
			want := map[string]policy.View{"alpha": policy.ViewDiffers, "beta": policy.ViewAgrees, "gamma": policy.ViewDiffers}
			if diff := cmp.Diff(want, policy.Evaluate(c, opened).Views); diff != "" {
				t.Errorf("%s after %s (-want +got):\n%s", claimed, other, diff)
			}
		}
	}
}

func TestClaimedFilesAreNotNamedBeforeTheReleaseIsDecided(t *testing.T) {
	t.Parallel()
	v := policy.Evaluate(evaluation{change: claimA, votes: votes(built("alpha", "z"), built("beta", "z"))}.build(), opened)
	if !strings.Contains(v.Explanation, "a.deb") || strings.Contains(v.Progress, "a.deb") {
		t.Errorf("explanation %q, progress %q", v.Explanation, v.Progress)
	}
}

func TestAFailureThatIsReportedAgainTooLateIsToldOnce(t *testing.T) {
	t.Parallel()
	c := evaluation{votes: votes(built("alpha", "x"), built("beta", "x"), report("gamma", attest.BuildFailed))}.build()
	c.Late = votes(report("gamma", attest.TimedOut))
	if got, want := policy.Evaluate(c, opened).Explanation, "2 of 3 operators agree; gamma failed to build"; got != want {
		t.Errorf("says %q, want %q", got, want)
	}
}

// So a code tells nothing that the embargo hides.
func TestEverySentenceHasACodeThatSaysTheSame(t *testing.T) {
	t.Parallel()
	causes := rapid.SampledFrom([]attest.Cause{"", attest.CauseContradiction, attest.CauseLookalike, attest.CauseDisk, attest.CauseDownload})
	found := rapid.SampledFrom([]string{"", "x", "x: HTTP status 404", "x: HTTP status 503 (twice)"})
	failed := regexp.MustCompile(`failed to build|timed out|could not build`)
	differs := regexp.MustCompile(`; [^;:(]+ differs?(?:$|[;,]| from )`)
	rapid.Check(t, func(t *rapid.T) {
		c := drawCase(t)
		c.Request.ClaimPublic = c.Claim != nil && rapid.Bool().Draw(t, "public")
		c.Late = rapid.SliceOfN(rapid.Custom(drawVote), 0, 2).Draw(t, "late")
		for i := range c.Votes {
			c.Votes[i].Environment = map[string]string{attest.EnvironmentCause: string(causes.Draw(t, "cause")), attest.EnvironmentFound: found.Draw(t, "found")}
		}
		same := func(text string, code policy.ReasonCode) {
			failure := map[attest.Outcome]string{attest.BuildFailed: "failed to build", attest.TimedOut: "timed out"}[code.Failure]
			if failure == "" && code.Failure != "" {
				failure = "could not build"
			}
			isQuoted := strings.Contains(text, code.Detail) && strings.Contains(text, code.Download)
			if code.Kind == "" || code.Differ != differs.MatchString(text) || failed.FindString(text) != failure || !isQuoted {
				t.Errorf("%q has the code %+v", text, code)
			}
		}
		v := policy.Evaluate(c, drawTime(t))
		same(v.Explanation, v.ExplanationCode)
		same(v.Progress, v.ProgressCode)
	})
}

func TestOnlyAnEndedReleaseSaysWhatARebuilderFoundWrongWithTheOutputs(t *testing.T) {
	t.Parallel()
	const found = `output "a.deb" is damaged`
	damaged := faultReport("alpha", attest.BuildFailed, attest.CauseSource, "", 0)
	damaged.Environment[attest.EnvironmentFound] = found
	verdict := policy.Evaluate(evaluation{votes: votes(damaged)}.build(), opened)
	if !strings.Contains(verdict.Explanation, "alpha failed to build: "+found) {
		t.Errorf("the explanation lacks the cause: %s", verdict.Explanation)
	}
	if strings.Contains(verdict.Progress, found) {
		t.Errorf("the progress quotes the report: %s", verdict.Progress)
	}
}

func TestTheReasonOfAContradictedClaimDoesNotDependOnWhichVotesCameInTime(t *testing.T) {
	t.Parallel()
	both := votes(built("alpha", "z"), built("beta", "z"))
	for inTime := 1; inTime <= len(both); inTime++ {
		c := evaluation{operators: []string{"alpha", "beta"}, change: claimA, votes: both[:inTime]}.build()
		c.Late = both[inTime:]
		v := policy.Evaluate(c, opened)
		if v.ExplanationCode.Kind != policy.ReasonClaimDiffers {
			t.Errorf("with %d in time, the code is %+v", inTime, v.ExplanationCode)
		}
		if !strings.Contains(v.Explanation, "2 of 2 operators built the same") {
			t.Errorf("with %d in time, the reason is %q", inTime, v.Explanation)
		}
	}
}
