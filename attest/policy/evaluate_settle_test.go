package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
