package policy_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// evaluation is a case under the policy 2 of alpha, beta, gamma without
// dissent, unless the test changes it.
type evaluation struct {
	threshold, maxDissent int
	operators             []string
	policy                func(*policy.Policy)
	change                func(*policy.Case)
	votes                 []policy.Vote
	objections            []policy.Objection
	after                 attest.Time // the opening, in seconds

	want    policy.Outcome
	set     string
	explain string
	retry   bool
	next    attest.Time // after the opening; zero for never
}

func (e evaluation) build() policy.Case {
	if e.threshold == 0 {
		e.threshold = 2
	}
	if e.operators == nil {
		e.operators = []string{"alpha", "beta", "gamma"}
	}
	p := newPolicy(e.threshold, e.maxDissent, e.operators...)
	if e.policy != nil {
		e.policy(&p)
	}
	c := newCase(p)
	c.Votes, c.Objections = e.votes, e.objections
	if e.change != nil {
		e.change(&c)
	}
	return c
}

const (
	settle   = 1800
	deadline = 7200
	grace    = 600

	untilDeadline = " until 2023-11-15 01:13 UTC, then attempt 2 follows"
)

func claim(set string) func(*policy.Case) {
	return func(c *policy.Case) {
		c.Claim = &attest.Claim{Salt: digest("salt"), Set: digest(set)}
		c.Request.Claim = c.Claim.Digest()
	}
}

// lists are what is in the sets x, y and z. Only a.deb is claimed by claimA.
var lists = func() map[attest.Digest]attest.Artifacts {
	file := func(name, content string) attest.Artifact {
		return attest.Artifact{Kind: "deb", Name: name, SHA256: digest(content), SHA512: attest.Digest512{1}, Size: 1}
	}
	return map[attest.Digest]attest.Artifacts{
		digest("x"): {file("a.deb", "a"), file("b.deb", "b")},
		digest("y"): {file("a.deb", "a"), file("b.deb", "other")},
		digest("z"): {file("a.deb", "other"), file("b.deb", "b")},
		digest("b"): {file("b.deb", "b")},
	}
}()

func claimA(c *policy.Case) {
	files := lists[digest("x")][:1]
	c.Claim = &attest.Claim{Files: &files, Set: testkit.Must(files.SetDigest())}
	copy(c.Claim.Salt[:], attest.PartialSalt)
	c.Request.Claim, c.Lists = c.Claim.Digest(), lists
}

func votes(v ...policy.Vote) []policy.Vote { return v }

var five = []string{"alpha", "beta", "gamma", "delta", "epsilon"}

func TestEvaluate(t *testing.T) {
	t.Parallel()
	weak := built("beta", "x")
	weak.Isolation = attest.IsolationNone
	elsewhere := built("beta", "x")
	elsewhere.Release = digest("another release")
	for name, e := range map[string]evaluation{
		"nobody has answered": {
			want: policy.Waiting, next: deadline + 1,
			explain: "0 of 3 operators agree, 2 needed; waiting for alpha, beta, gamma" + untilDeadline,
		},
		"one vote is no quorum": {
			votes: votes(built("beta", "x")), want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; waiting for alpha, gamma" + untilDeadline,
		},
		"n agree, but the others may still dissent": {
			votes: votes(built("alpha", "x"), built("beta", "x")), want: policy.Waiting, next: settle,
			explain: "2 of 3 operators agree; waiting for gamma until 23:43 UTC, then it is signed without it",
		},
		"n agree and the settle time has passed": {
			votes: votes(built("alpha", "x"), built("beta", "x")), after: settle, want: policy.Agreed, set: "x", next: deadline + grace + 1,
			explain: "2 of 3 operators agree; no answer from gamma",
		},
		"all agree": {
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x")), want: policy.Agreed, set: "x", next: deadline + grace + 1,
			explain: "3 of 3 operators agree",
		},
		"n agree and the last reports": {
			votes: votes(built("alpha", "x"), built("beta", "x"), report("gamma", attest.BuildFailed)),
			want:  policy.Agreed, set: "x", next: deadline + grace + 1, explain: "2 of 3 operators agree; gamma failed to build",
		},
		"the outstanding are too few to matter": {
			threshold: 3, maxDissent: 1, operators: five,
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x"), report("delta", attest.TimedOut)),
			want:  policy.Agreed, set: "x", next: deadline + grace + 1,
			explain: "3 of 5 operators agree; delta timed out; no answer from epsilon",
		},
		"the outstanding could exceed the dissent allowed": {
			threshold: 3, maxDissent: 1, operators: five,
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x"), built("delta", "y")),
			want:  policy.Waiting, next: settle,
			explain: "3 of 5 operators agree; delta differs; waiting for epsilon until 23:43 UTC, then it is signed without it",
		},
		"dissent allowed": {
			threshold: 3, maxDissent: 1, operators: five, after: settle,
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x"), built("delta", "y")),
			want:  policy.Agreed, set: "x", next: deadline + grace + 1, explain: "3 of 5 operators agree; delta differs; no answer from epsilon",
		},
		"a set that differs by one file is dissent": {
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x but one file")), after: settle,
			want: policy.Held, next: deadline + 1, explain: "2 of 3 operators agree, but the suite allows no dissent; gamma differs; held" + untilDeadline,
		},
		"dissent above the limit": {
			threshold: 4, maxDissent: 1, operators: append([]string{"zeta"}, five...), after: settle,
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x"), built("zeta", "x"), built("delta", "y"), built("epsilon", "z")),
			want:  policy.Held, next: deadline + 1, explain: "4 of 6 operators agree, but the suite allows at most 1 dissenting; delta, epsilon differ; held" + untilDeadline,
		},
		"a hold ends at the deadline": {
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "y")), after: deadline + 1,
			want: policy.Expired, retry: true,
			explain: "the deadline of 2023-11-15 01:13 UTC passed before the release was decided; 2 of 3 operators agree, but the suite allows no dissent; gamma differs",
		},
		"a quorum may be decided in the grace after the deadline": {
			votes: votes(built("alpha", "x"), built("beta", "x")), after: deadline + grace,
			want: policy.Agreed, set: "x", next: deadline + grace + 1, explain: "2 of 3 operators agree; no answer from gamma",
		},
		"a quorum is too late after the grace": {
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x")), after: deadline + grace + 1,
			want: policy.Expired, retry: true,
			explain: "the deadline of 2023-11-15 01:13 UTC passed before the release was decided; 3 of 3 operators agree",
		},
		"no quorum at the deadline": {
			votes: votes(built("alpha", "x")), after: deadline, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"no quorum after the deadline": {
			votes: votes(built("alpha", "x")), after: deadline + 1, want: policy.Expired, retry: true,
			explain: "the deadline of 2023-11-15 01:13 UTC passed before the release was decided; 1 of 3 operators agrees, 2 needed; no answer from beta, gamma",
		},
		"two keys of one operator count once": {
			policy: func(p *policy.Policy) { p.Rebuilders[1].Operator = "alpha"; p.Insecure = true },
			votes:  votes(built("alpha", "x"), built("beta", "x")), after: settle,
			want: policy.Waiting, next: deadline + 1, explain: "1 of 2 operators agrees, 2 needed; waiting for gamma" + untilDeadline,
		},
		"an operator is outstanding while one of its rebuilders is": {
			policy: func(p *policy.Policy) { p.Rebuilders[1].Operator = "alpha" },
			votes:  votes(report("alpha", attest.BuildFailed), built("gamma", "x")),
			want:   policy.Waiting, next: deadline + 1, explain: "1 of 2 operators agrees, 2 needed; waiting for alpha" + untilDeadline,
		},
		"equivocation voids the operator's vote": {
			votes: votes(built("alpha", "x"), built("beta", "x"), built("beta", "y")), after: settle,
			want: policy.Waiting, next: deadline + 1, explain: "1 of 3 operators agrees, 2 needed; beta voted for two sets; waiting for gamma" + untilDeadline,
		},
		"equivocation is dissent": {
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x"), built("gamma", "y")),
			want:  policy.Held, next: deadline + 1, explain: "2 of 3 operators agree, but the suite allows no dissent; gamma voted for two sets; held" + untilDeadline,
		},
		"equivocation of one operator through two keys": {
			operators: []string{"alpha", "beta", "gamma", "delta"},
			policy:    func(p *policy.Policy) { p.Rebuilders[3].Operator = "gamma" },
			votes:     votes(built("alpha", "x"), built("gamma", "x"), built("delta", "y")), after: settle,
			want: policy.Waiting, next: deadline + 1, explain: "1 of 3 operators agrees, 2 needed; gamma voted for two sets; waiting for beta" + untilDeadline,
		},
		"equivocation by objection": {
			votes: votes(built("alpha", "x"), built("beta", "x")), objections: []policy.Objection{{Kind: policy.ObjectionEquivocation, Rebuilder: "beta"}},
			after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; beta voted for two sets; waiting for gamma" + untilDeadline,
		},
		"an objection to a stranger changes nothing": {
			votes: votes(built("alpha", "x"), built("beta", "x")), objections: []policy.Objection{{Kind: policy.ObjectionEquivocation, Rebuilder: "mallory"}},
			after: settle, want: policy.Agreed, set: "x", next: deadline + grace + 1, explain: "2 of 3 operators agree; no answer from gamma",
		},
		"the same set twice is no equivocation": {
			votes: votes(built("alpha", "x"), built("alpha", "x"), statement(attest.Rebuild{
				Rebuilder: "alpha", Outcome: attest.Built, Set: digest("x"), Isolation: attest.IsolationUID,
			})),
			want: policy.Waiting, next: deadline + 1, explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"built counts after a report": {
			votes: votes(report("alpha", attest.InfraError), built("alpha", "x"), built("beta", "x"), report("gamma", attest.FetchFailed)),
			want:  policy.Agreed, set: "x", next: deadline + grace + 1, explain: "2 of 3 operators agree; gamma could not build: a download failed",
		},
		"no hash can reach n": {
			votes: votes(built("alpha", "x"), built("beta", "y"), built("gamma", "z")), want: policy.Conflict,
			explain: "all 3 builds differ, but 2 must agree; alpha, beta, gamma differ from one another",
		},
		"conflict as soon as the outstanding cannot help": {
			threshold: 3, operators: five, votes: votes(built("alpha", "x"), built("beta", "y"), built("gamma", "z"), report("delta", attest.BuildFailed)),
			want:    policy.Conflict,
			explain: "all 3 builds differ, but 3 must agree; alpha, beta, gamma differ from one another; delta failed to build; no answer from epsilon",
		},
		"no conflict while the outstanding can help": {
			threshold: 3, operators: five, votes: votes(built("alpha", "x"), built("beta", "y"), built("gamma", "z")),
			want: policy.Waiting, next: deadline + 1,
			explain: "0 of 5 operators agree, 3 needed; alpha, beta, gamma differ from one another; waiting for delta, epsilon" + untilDeadline,
		},
		"a conflict stays one after the deadline": {
			votes: votes(built("alpha", "x"), built("beta", "y"), built("gamma", "z")), after: deadline + grace + 1, want: policy.Conflict,
			explain: "all 3 builds differ, but 2 must agree; alpha, beta, gamma differ from one another",
		},
		"all fail to build": {
			votes: votes(report("alpha", attest.BuildFailed), report("beta", attest.BuildFailed)), want: policy.Conflict,
			explain: "at most 1 of 3 operators can agree, 2 needed; alpha, beta failed to build; no answer from gamma",
		},
		"errors make agreement impossible in this attempt": {
			votes: votes(built("alpha", "x"), report("beta", attest.InfraError), report("gamma", attest.FetchFailed)), want: policy.Expired, retry: true,
			explain: "in this attempt at most 1 of 3 operators can agree, 2 needed; beta could not build: the machine had a fault; gamma could not build: a download failed",
		},
		"time-outs make agreement impossible in this attempt": {
			votes: votes(built("alpha", "x"), report("beta", attest.TimedOut), report("gamma", attest.BuildFailed)), want: policy.Expired, retry: true,
			explain: "in this attempt at most 1 of 3 operators can agree, 2 needed; beta timed out; gamma failed to build",
		},
		"who tries again is waited for until the deadline": {
			votes: votes(built("alpha", "x"), report("gamma", attest.BuildFailed), faultReport("beta", attest.InfraError, attest.CauseDependencies, "install libfoo-dev", opened+60)),
			want:  policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; beta could not build: a build dependency is not installed" +
				" (fix: install libfoo-dev; it tries again from 23:14 UTC on); gamma failed to build; waiting for beta" + untilDeadline,
		},
		"who tries again delays no agreement": {
			votes: votes(built("alpha", "x"), built("beta", "x"), faultReport("gamma", attest.InfraError, attest.CauseDisk, "", opened+60)),
			want:  policy.Agreed, set: "x", next: deadline + grace + 1,
			explain: "2 of 3 operators agree; gamma could not build: the disk is full (it tries again from 23:14 UTC on)",
		},
		"a next try after the deadline is for another attempt": {
			votes: votes(built("alpha", "x"), report("gamma", attest.BuildFailed), faultReport("beta", attest.InfraError, attest.CauseDisk, "", opened+deadline)),
			want:  policy.Expired, retry: true,
			explain: "in this attempt at most 1 of 3 operators can agree, 2 needed; beta could not build: the disk is full (it tries again from 2023-11-15 01:13 UTC on); gamma failed to build",
		},
		"a report without a next try is the last word": {
			votes: votes(built("alpha", "x"), report("gamma", attest.BuildFailed), faultReport("beta", attest.InfraError, attest.CauseDisk, "", opened+60), report("beta", attest.TimedOut)),
			want:  policy.Expired, retry: true,
			explain: "in this attempt at most 1 of 3 operators can agree, 2 needed; beta timed out; gamma failed to build",
		},
		"a source that does not build after a fault of the machine ends the release": {
			votes:   votes(faultReport("alpha", attest.FetchFailed, attest.CauseDownload, "", opened+60), report("alpha", attest.BuildFailed), report("beta", attest.BuildFailed)),
			want:    policy.Conflict,
			explain: "at most 1 of 3 operators can agree, 2 needed; alpha, beta failed to build; no answer from gamma",
		},
		"full disks never end a release": {
			votes: votes(faultReport("alpha", attest.InfraError, attest.CauseDisk, "", 0), faultReport("beta", attest.InfraError, attest.CauseDisk, "", 0)),
			want:  policy.Expired, retry: true,
			explain: "in this attempt at most 1 of 3 operators can agree, 2 needed; alpha, beta could not build: the disk is full; no answer from gamma",
		},
		"a source that contradicts the request ends the release when n say so": {
			votes: votes(contradiction("alpha"), contradiction("beta")), want: policy.Conflict,
			explain: "at most 1 of 3 operators can agree, 2 needed; alpha, beta failed to build: source or files are not what the request says" +
				" (requested: hello 2.12-1; found: hello 2.12-2); no answer from gamma",
		},
		"one operator's word that the source contradicts the request ends nothing": {
			votes: votes(contradiction("alpha")), want: policy.Waiting, next: deadline + 1,
			explain: "0 of 3 operators agree, 2 needed; alpha failed to build: source or files are not what the request says" +
				" (requested: hello 2.12-1; found: hello 2.12-2); waiting for beta, gamma" + untilDeadline,
		},
		"errors do not hide a conflict": {
			threshold: 3, votes: votes(built("alpha", "x"), built("beta", "y"), report("gamma", attest.InfraError)), want: policy.Conflict,
			explain: "the 2 builds differ, but 3 must agree; alpha, beta differ from one another; gamma could not build: the machine had a fault",
		},
		"n agree with the claim": {
			change: claim("x"), votes: votes(built("alpha", "x"), built("beta", "x")), after: settle,
			want: policy.Agreed, set: "x", next: deadline + grace + 1, explain: "2 of 3 operators agree; no answer from gamma",
		},
		"n agree on something else than the claim": {
			change: claim("c"), votes: votes(built("alpha", "x"), built("beta", "x")), want: policy.Conflict,
			explain: "a rebuilt file differs from the one that the publisher built (2 of 3 operators built the same); alpha, beta differ from the claim; no answer from gamma",
		},
		"n agree on more than all files that are claimed": {
			change: func(c *policy.Case) { claim("b")(c); c.Lists = lists }, votes: votes(built("alpha", "x"), built("beta", "x")), want: policy.Conflict,
			explain: "a rebuilt file differs from the one that the publisher built (2 of 3 operators built the same); alpha, beta differ from the claim; no answer from gamma",
		},
		"the claim's set under a key that lapsed is no dissent": {
			operators: five[:2], change: claim("x"), policy: func(p *policy.Policy) { p.Rebuilders[0].ValidUntil = opened + 1 },
			votes: votes(built("alpha", "x")), after: 1, want: policy.Expired, retry: true,
			explain: "in this attempt at most 1 of 2 operators can agree, 2 needed; alpha has no valid key; no answer from beta",
		},
		"the claim is no vote": {
			change: claim("x"), votes: votes(built("alpha", "x")), after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"n agree on more than the claimed file": {
			change: claimA, votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x")),
			want: policy.Agreed, set: "x", next: deadline + grace + 1, explain: "3 of 3 operators agree",
		},
		"all agree with the claimed file, and not with one another": {
			change: claimA, votes: votes(built("alpha", "x"), built("beta", "y")), want: policy.Waiting, next: deadline + 1,
			explain: "0 of 3 operators agree, 2 needed; alpha, beta differ from one another; waiting for gamma" + untilDeadline,
		},
		"n agree, and one has another file that is not claimed": {
			change: claimA, votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "y")), want: policy.Held, next: deadline + 1,
			explain: "2 of 3 operators agree, but the suite allows no dissent; gamma differs; held" + untilDeadline,
		},
		"n agree on another claimed file": {
			change: claimA, votes: votes(built("alpha", "z"), built("beta", "z"), built("gamma", "x")), want: policy.Conflict,
			explain: "a rebuilt file differs from the one that the publisher built (2 of 3 operators built the same); alpha, beta differ from the claim in a.deb",
		},
		"n did not build the claimed file": {
			change: claimA, votes: votes(built("alpha", "b"), built("beta", "b"), built("gamma", "z")), want: policy.Conflict,
			explain: "a rebuilt file differs from the one that the publisher built (2 of 3 operators built the same); gamma differs from the claim in a.deb; alpha, beta differ from the claim in a.deb (not built)",
		},
		"a claimed file compared with an unknown list": {
			change: func(c *policy.Case) { claimA(c); c.Lists = nil }, votes: votes(built("alpha", "x"), built("beta", "x")), want: policy.Conflict,
			explain: "a rebuilt file differs from the one that the publisher built (2 of 3 operators built the same); alpha, beta differ from the claim; no answer from gamma",
		},
		"a majority of an insecure policy does not override the claim": {
			operators: five, policy: func(p *policy.Policy) { p.Insecure = true }, change: claim("x"), after: settle,
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "y"), built("delta", "y"), built("epsilon", "y")),
			want:  policy.Held, next: deadline + 1,
			explain: "2 of 5 operators agree, but the suite allows no dissent; delta, epsilon, gamma differ from the claim; held" + untilDeadline,
		},
		"two sets reach the n of an insecure policy": {
			operators: five[:4], policy: func(p *policy.Policy) { p.Insecure = true }, after: settle,
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "y"), built("delta", "y")),
			want:  policy.Held, next: deadline + 1,
			explain: "0 of 4 operators agree, but the suite allows no dissent; alpha, beta, delta, gamma differ from one another; held" + untilDeadline,
		},
		"withdrawn": {
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x")), objections: []policy.Objection{{Kind: policy.ObjectionWithdrawal}},
			want: policy.Withdrawn, explain: "the release was withdrawn",
		},
		"withdrawn though unlawful": {
			change: func(c *policy.Case) { c.Request.Source = "other" }, objections: []policy.Objection{{Kind: policy.ObjectionWithdrawal}},
			want: policy.Withdrawn, explain: "the release was withdrawn",
		},
		"a vote on another release": {
			votes: votes(built("alpha", "x"), elsewhere), after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"a vote of an uninvited rebuilder": {
			votes: votes(built("alpha", "x"), built("mallory", "x")), after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"a vote of a rebuilder of another suite": {
			operators: five[:4], votes: votes(built("alpha", "x"), built("delta", "x")), after: settle,
			policy: func(p *policy.Policy) { p.Suites[0].Rebuilders = p.Suites[0].Rebuilders[:3] },
			want:   policy.Waiting, next: deadline + 1, explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"a vote of a rebuilder of another architecture": {
			operators: five[:4], votes: votes(built("alpha", "x"), built("delta", "x")), after: settle,
			policy: func(p *policy.Policy) { p.Rebuilders[3].Architectures = []string{"arm64"} },
			want:   policy.Waiting, next: deadline + 1, explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"a vote built without isolation": {
			votes: votes(built("alpha", "x"), weak), after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"a vote built with less isolation than demanded": {
			policy: func(p *policy.Policy) { p.Insecure, p.Suites[0].MinIsolation = true, attest.IsolationBwrap },
			votes: votes(built("alpha", "x"), statement(attest.Rebuild{
				Rebuilder: "beta", Outcome: attest.Built, Set: digest("x"), Isolation: attest.IsolationUserns,
			})), after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"an insecure policy may admit builds without isolation": {
			policy: func(p *policy.Policy) { p.Insecure, p.Suites[0].MinIsolation = true, attest.IsolationNone },
			votes:  votes(built("alpha", "x"), weak), after: settle, want: policy.Agreed, set: "x", next: deadline + grace + 1,
			explain: "2 of 3 operators agree; no answer from gamma",
		},
		"a secure policy never admits builds without isolation": {
			policy: func(p *policy.Policy) { p.Suites[0].MinIsolation = attest.IsolationNone },
			votes:  votes(built("alpha", "x"), weak), after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; waiting for beta, gamma" + untilDeadline,
		},
		"a key that is valid only after the opening": {
			policy: func(p *policy.Policy) { p.Rebuilders[1].ValidFrom = opened + 1 },
			votes:  votes(built("alpha", "x"), built("beta", "x")), after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; beta has no valid key; waiting for gamma" + untilDeadline,
		},
		"a key that expired before the opening": {
			policy: func(p *policy.Policy) { p.Rebuilders[1].ValidUntil = opened },
			votes:  votes(built("alpha", "x"), built("beta", "x")), after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; beta has no valid key; waiting for gamma" + untilDeadline,
		},
		"a key that lapses before the decision": {
			policy: func(p *policy.Policy) { p.Rebuilders[1].ValidUntil = opened + settle },
			votes:  votes(built("alpha", "x"), built("beta", "x")), after: settle, want: policy.Waiting, next: deadline + 1,
			explain: "1 of 3 operators agrees, 2 needed; beta has no valid key; waiting for gamma" + untilDeadline,
		},
		"the verdict may change when a key lapses": {
			policy: func(p *policy.Policy) { p.Rebuilders[1].ValidUntil = opened + settle },
			votes:  votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x")), after: settle - 1, want: policy.Agreed, set: "x", next: settle,
			explain: "3 of 3 operators agree",
		},
		"dissent outlives its key": {
			policy: func(p *policy.Policy) { p.Rebuilders[1].ValidUntil = opened + settle },
			votes:  votes(built("alpha", "x"), built("beta", "y"), built("gamma", "x")), after: settle, want: policy.Held, next: deadline + 1,
			explain: "2 of 3 operators agree, but the suite allows no dissent; beta differs; held" + untilDeadline,
		},
		"dissent under a key that expired before the opening": {
			policy: func(p *policy.Policy) { p.Rebuilders[1].ValidUntil = opened },
			votes:  votes(built("alpha", "x"), built("beta", "y"), built("gamma", "x")), want: policy.Agreed, set: "x", next: deadline + grace + 1,
			explain: "2 of 3 operators agree; beta has no valid key",
		},
		"an operator does not wait for its lapsed key": {
			operators: []string{"alpha", "beta", "gamma", "delta"},
			policy: func(p *policy.Policy) {
				p.Rebuilders[3].Operator, p.Rebuilders[3].ValidUntil = "gamma", opened+1
			},
			votes: votes(built("alpha", "x"), built("beta", "x"), report("gamma", attest.BuildFailed)), after: 1,
			want: policy.Agreed, set: "x", next: deadline + grace + 1, explain: "2 of 3 operators agree; gamma failed to build",
		},
		"a report under a lapsed key does not count": {
			operators: []string{"alpha", "beta", "gamma", "delta"},
			policy: func(p *policy.Policy) {
				p.Rebuilders[3].Operator, p.Rebuilders[3].ValidUntil = "gamma", opened+1
			},
			votes: votes(built("alpha", "x"), built("beta", "y"), report("gamma", attest.BuildFailed), report("delta", attest.InfraError)), after: 1,
			want:    policy.Conflict,
			explain: "the 2 builds differ, but 2 must agree; alpha, beta differ from one another; gamma failed to build",
		},
		"lapsed keys leave too few for this attempt": {
			policy: func(p *policy.Policy) {
				p.Rebuilders[1].ValidUntil = opened + 1
				p.Rebuilders[2].ValidUntil = opened + 1
			},
			votes: votes(built("alpha", "x")), after: settle, want: policy.Expired, retry: true,
			explain: "in this attempt at most 1 of 3 operators can agree, 2 needed; beta, gamma have no valid keys",
		},
		"the policy expired": {
			policy: func(p *policy.Policy) { p.Expires = opened + settle },
			votes:  votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x")), after: settle, want: policy.Expired, retry: true,
			explain: "policy 1 expired at 23:43 UTC before the release was decided; the admins must sign its successor",
		},
		"the policy was about to expire": {
			policy: func(p *policy.Policy) { p.Expires = opened + settle },
			votes:  votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x")), after: settle - 1, want: policy.Agreed, set: "x", next: settle,
			explain: "3 of 3 operators agree",
		},
		"a clock before the opening": {
			votes: votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x")), after: -1, want: policy.Waiting, next: 0,
			explain: "the clock is before the time of the opening",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := policy.Evaluate(e.build(), opened+e.after)
			want := policy.Verdict{Outcome: e.want, Retry: e.retry, Explanation: e.explain}
			if e.set != "" {
				want.Set = digest(e.set)
			}
			if e.next != 0 || e.after < 0 {
				want.Next = opened + e.next
			}
			got = policy.Verdict{Outcome: got.Outcome, Set: got.Set, Retry: got.Retry, Next: got.Next, Explanation: got.Explanation}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("verdict (-want +got):\n%s", diff)
			}
		})
	}
}

// builtAt is a vote whose build ended so many seconds after the opening.
func builtAt(rebuilder, set string, after attest.Time) policy.Vote {
	v := built(rebuilder, set)
	v.Finished = opened + after
	v.Statement = digest(fmt.Sprint(rebuilder, set, after))
	return v
}

func fromQuorum(p *policy.Policy) { p.Suites[0].SettleFromQuorum = true }

func TestTheSettleTimeEnds(t *testing.T) {
	t.Parallel()
	slow := votes(builtAt("alpha", "x", 2000), builtAt("beta", "x", 3000))
	for name, c := range map[string]struct {
		evaluation

		ends attest.Time // after the opening
	}{
		"after the opening in a policy without the member": {evaluation{votes: slow}, settle},
		"after the vote that completes the quorum":         {evaluation{policy: fromQuorum, votes: slow}, 3000 + settle},
		"no earlier than the other vote allows, if one vote is backdated": {
			evaluation{policy: fromQuorum, votes: votes(builtAt("alpha", "x", 2000), builtAt("beta", "x", -9000))}, 2000 + settle,
		},
		"no earlier than after the opening, if all votes are backdated": {
			evaluation{policy: fromQuorum, votes: votes(builtAt("alpha", "x", -9000), builtAt("beta", "x", -9000))}, settle,
		},
		"no earlier than after the opening, if the coordinator sets an early deadline": {
			evaluation{policy: fromQuorum, votes: slow, change: func(c *policy.Case) { c.Opening.Deadline = opened + settle - 60 }}, settle,
		},
		"at the deadline, if the quorum comes shortly before it": {
			evaluation{policy: fromQuorum, votes: votes(builtAt("alpha", "x", 60), builtAt("beta", "x", deadline-1))}, deadline,
		},
		"at the deadline, if a vote is from the future": {
			evaluation{policy: fromQuorum, votes: votes(builtAt("alpha", "x", 60), builtAt("beta", "x", 100*deadline))}, deadline,
		},
		"no later for a surplus vote": {
			evaluation{policy: fromQuorum, operators: five, threshold: 3, votes: append(votes(builtAt("gamma", "x", 10), builtAt("delta", "x", 5000)), slow...)}, 3000 + settle,
		},
		"no later for a repeated vote": {
			evaluation{policy: fromQuorum, votes: append(votes(builtAt("beta", "x", 5000)), slow...)}, 3000 + settle,
		},
		"no earlier for two votes of one operator": {
			evaluation{policy: fromQuorum, votes: append(votes(builtAt("alpha", "x", 10)), slow...)}, 3000 + settle,
		},
		"no earlier for a tolerated dissent": {
			evaluation{policy: fromQuorum, operators: five, threshold: 3, maxDissent: 1, votes: append(votes(builtAt("gamma", "x", 10), builtAt("delta", "y", 10)), slow...)}, 3000 + settle,
		},
		"at once if it is 0": {
			evaluation{policy: func(p *policy.Policy) { fromQuorum(p); p.Suites[0].Settle = 0 }, votes: slow}, 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if v := policy.Evaluate(c.build(), opened+c.ends-1); v.Outcome == policy.Agreed {
				t.Errorf("agreed a second before: %s", v.Explanation)
			}
			if v := policy.Evaluate(c.build(), opened+c.ends); v.Outcome != policy.Agreed {
				t.Errorf("got %s, want agreed: %s", v.Outcome, v.Explanation)
			}
		})
	}
}

func TestAWaitAfterTheQuorumSaysUntilWhen(t *testing.T) {
	t.Parallel()
	for second, ends := range map[attest.Time]attest.Time{3000: 3000 + settle, deadline - 1: deadline} {
		c := evaluation{policy: fromQuorum, votes: votes(builtAt("alpha", "x", 60), builtAt("beta", "x", second))}.build()
		v := policy.Evaluate(c, opened+second)
		if v.Next != opened+ends {
			t.Errorf("next evaluation at %v, want %v", v.Next, opened+ends)
		}
		if want := (opened + ends).Time().Format("15:04") + " UTC, then it is signed without it"; !strings.HasSuffix(v.Progress, want) {
			t.Errorf("got %q, want it to end with %q", v.Progress, want)
		}
	}
}

func TestADecisionListsTheEarliestVoteOfARebuilderWithTooMany(t *testing.T) {
	t.Parallel()
	earliest := builtAt("beta", "x", 60)
	earliest.Statement = attest.Digest{0xff, 0xff}
	all := votes(builtAt("alpha", "x", 60), earliest)
	for i := range attest.Time(policy.MaxListed) {
		all = append(all, builtAt("beta", "x", 5000+i))
	}
	v := policy.Evaluate(evaluation{policy: fromQuorum, votes: all}.build(), opened+60+settle)
	if !slices.Contains(v.Accepted, earliest.Statement) {
		t.Error("the vote from which the settle time counts is not listed, so no verifier would accept the decision")
	}
}

func TestSettlingFromTheQuorumRequiresFormat5(t *testing.T) {
	t.Parallel()
	p := newPolicy(2, 0, "alpha", "beta", "gamma")
	fromQuorum(&p)
	typed := testkit.Must(policy.ParseYAML(testkit.Must(p.YAML())))
	signed := testkit.Must(policy.Parse(testkit.Must(typed.Encode())))
	if got := signed.Format(); got != 5 {
		t.Errorf("got format %d, want 5", got)
	}
}

func TestOnlyTheDecisionThatTheVotesLeadToFollows(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(c *policy.Case, d *attest.Decision)
		why    string // empty if it follows
	}{
		"as the signer decided": {func(*policy.Case, *attest.Decision) {}, ""},
		"votes in another order": {func(c *policy.Case, _ *attest.Decision) {
			slices.Reverse(c.Votes)
		}, ""},
		"another release":                  {func(_ *policy.Case, d *attest.Decision) { d.Release = digest("other") }, "another release"},
		"another request":                  {func(_ *policy.Case, d *attest.Decision) { d.Request = digest("other") }, "another request"},
		"another policy":                   {func(_ *policy.Case, d *attest.Decision) { d.Policy = digest("other") }, "made under policy"},
		"another serial of the policy":     {func(_ *policy.Case, d *attest.Decision) { d.PolicySerial++ }, "made under policy"},
		"votes called not blind":           {func(_ *policy.Case, d *attest.Decision) { d.Blind = false }, "blind"},
		"votes called blind":               {func(c *policy.Case, _ *attest.Decision) { c.Request.ClaimPublic = true }, "blind"},
		"too few votes":                    {func(c *policy.Case, _ *attest.Decision) { c.Votes = c.Votes[:1] }, "do not agree (waiting)"},
		"an operator that equivocated":     {func(c *policy.Case, _ *attest.Decision) { c.Objections = equivocated("alpha") }, "do not agree"},
		"decided after the deadline":       {func(c *policy.Case, d *attest.Decision) { d.Decided = c.Opening.Deadline + grace + 1 }, "do not agree (expired)"},
		"decided after the policy expired": {func(c *policy.Case, d *attest.Decision) { c.Policy.Expires = d.Decided }, "do not agree (expired)"},
		"a claim that is not disclosed":    {func(c *policy.Case, _ *attest.Decision) { c.Request.Claim = digest("claim") }, "claim"},
		"another artifact set":             {func(_ *policy.Case, d *attest.Decision) { d.Set = digest("y") }, "another artifact set"},
		"another threshold":                {func(_ *policy.Case, d *attest.Decision) { d.Threshold = 1 }, "decided as 1 of 3"},
		"another number of operators":      {func(_ *policy.Case, d *attest.Decision) { d.Operators = 2 }, "decided as 2 of 2"},
		"a property that is not asked for": {func(_ *policy.Case, d *attest.Decision) { d.Reproduced = true }, "SLSA_BUILD_REPRODUCED"},
		"a vote left out":                  {func(_ *policy.Case, d *attest.Decision) { d.Votes = d.Votes[1:] }, "other votes"},
		"a vote of another statement":      {func(_ *policy.Case, d *attest.Decision) { d.Votes = []attest.Digest{d.Votes[0], digest("other")} }, "other votes"},
		"a vote that came after it":        {func(c *policy.Case, _ *attest.Decision) { c.Votes = append(c.Votes, built("gamma", "x")) }, "other votes"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCase(newPolicy(2, 1, "alpha", "beta", "gamma"))
			c.Votes = votes(built("alpha", "x"), built("beta", "x"))
			v := policy.Evaluate(c, opened+100)
			d := attest.Decision{
				Release: c.Release, Request: c.RequestDigest, Policy: c.Policy.Digest, PolicySerial: c.Policy.Serial, Decided: opened + 100,
				Set: digest("x"), Threshold: 2, Operators: 3, Votes: v.Accepted, Blind: true,
			}
			test.change(&c, &d)
			v, err := policy.Follows(c, d)
			switch {
			case test.why == "" && (err != nil || v.Outcome != policy.Agreed || v.Set != d.Set):
				t.Errorf("%s: %v", v.Outcome, err)
			case test.why != "" && (err == nil || !strings.Contains(err.Error(), test.why)):
				t.Errorf("got %v, want …%s…", err, test.why)
			}
		})
	}
}

func equivocated(rebuilder string) []policy.Objection {
	return []policy.Objection{{Kind: policy.ObjectionEquivocation, Rebuilder: rebuilder}}
}

func TestADecisionHoldsByTheTimeOfTheWitnesses(t *testing.T) {
	t.Parallel()
	const decided, deadline = opened + 100, opened + 7200
	for name, test := range map[string]struct {
		change func(*policy.Case)
		seen   policy.Seen
		want   bool
	}{
		"seen at once":                                   {nil, policy.Seen{Opening: opened + 1, Decision: decided + 1}, true},
		"seen within the grace":                          {nil, policy.Seen{Opening: opened + 1, Decision: deadline + grace}, true},
		"seen too late":                                  {nil, policy.Seen{Opening: opened + 1, Decision: deadline + grace + 1}, false},
		"opening seen with the decision":                 {nil, policy.Seen{Opening: decided + 9, Decision: decided + 9}, true},
		"opening proven under a later size":              {nil, policy.Seen{Opening: deadline + 86400, Decision: decided + 1}, true},
		"witnesses' clocks behind the signer's":          {nil, policy.Seen{Opening: opened - 60, Decision: decided - 60}, true},
		"policy expired before it was seen":              {func(c *policy.Case) { c.Policy.Expires = decided + 5 }, policy.Seen{Opening: opened, Decision: decided + 5}, false},
		"policy expires after it was seen":               {func(c *policy.Case) { c.Policy.Expires = decided + 6 }, policy.Seen{Opening: opened, Decision: decided + 5}, true},
		"a key expired before it was seen":               {until("alpha", decided+5), policy.Seen{Opening: opened, Decision: decided + 5}, false},
		"a key expires after it was seen":                {until("alpha", decided+6), policy.Seen{Opening: opened, Decision: decided + 5}, true},
		"a key not needed expired":                       {until("gamma", decided+5), policy.Seen{Opening: opened, Decision: decided + 5}, true},
		"a key not yet valid when the opening was seen":  {from("alpha", opened-10), policy.Seen{Opening: opened - 11, Decision: decided}, false},
		"a key valid just when the opening was seen":     {from("alpha", opened-10), policy.Seen{Opening: opened - 10, Decision: decided}, true},
		"a key not yet valid when the decision was seen": {from("alpha", opened-10), policy.Seen{Opening: opened + 5, Decision: opened - 11}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCase(newPolicy(2, 1, "alpha", "beta", "gamma"))
			c.Votes = votes(built("alpha", "x"), built("beta", "x"))
			if name == "a key not needed expired" {
				c.Votes = votes(built("alpha", "x"), built("beta", "x"), built("gamma", "x"))
			}
			if test.change != nil {
				test.change(&c)
			}
			v := policy.Evaluate(c, decided)
			if v.Outcome != policy.Agreed {
				t.Fatalf("%s at the signer's time: %s", v.Outcome, v.Explanation)
			}
			d := attest.Decision{Decided: decided, Set: v.Set}
			err := policy.Confirm(c, d, test.seen)
			if (err == nil) != test.want || err != nil && !errors.Is(err, policy.ErrTooLate) {
				t.Errorf("confirmed: %v, want %t", err, test.want)
			}
			d.Set = digest("y")
			if err := policy.Confirm(c, d, test.seen); !errors.Is(err, policy.ErrTooLate) {
				t.Errorf("another set: %v", err)
			}
		})
	}
}

// Time alone, and what the witnesses say of it, never makes an agreement.
func TestWitnessesConfirmNothingThatWasNotAgreed(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ votes []policy.Vote }{
		"too few":  {votes(built("alpha", "x"))},
		"conflict": {votes(built("alpha", "x"), built("beta", "y"), built("gamma", "z"))},
	} {
		c := newCase(newPolicy(2, 0, "alpha", "beta", "gamma"))
		c.Votes = test.votes
		for at := opened; at < opened+10000; at = at.Add(10 * time.Minute) {
			d := attest.Decision{Decided: opened + 100, Set: digest("x")}
			if err := policy.Confirm(c, d, policy.Seen{Opening: opened, Decision: at}); !errors.Is(err, policy.ErrTooLate) {
				t.Errorf("%s, seen at %v: %v", name, at, err)
			}
		}
	}
}

func until(rebuilder string, end attest.Time) func(*policy.Case) {
	return func(c *policy.Case) { key(c, rebuilder).ValidUntil = end }
}

func from(rebuilder string, begin attest.Time) func(*policy.Case) {
	return func(c *policy.Case) { key(c, rebuilder).ValidFrom = begin }
}

func key(c *policy.Case, rebuilder string) *policy.Rebuilder {
	r, err := c.Policy.Rebuilder(rebuilder)
	if err != nil {
		panic(err)
	}
	return r
}
