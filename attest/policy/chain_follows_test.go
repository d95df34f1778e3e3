package policy_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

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
