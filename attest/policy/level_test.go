package policy_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestTheLineNamesOnlyWhatThePolicyLacks(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*policy.Policy, *policy.Suite){
		"signs the publisher's build, confirmed by 1 rebuilder; missing: a second operator, a second admin, independent witnesses": func(p *policy.Policy, s *policy.Suite) {
			p.Admins = policy.Admins{Keys: p.Admins.Keys[:1], Threshold: 1}
			s.ConfirmedBuilds, s.Threshold, s.Rebuilders = true, 1, s.Rebuilders[:1]
		},
		"signs what 1 rebuilder builds; missing: agreement of most operators, a second admin's signature, independent witnesses": func(p *policy.Policy, s *policy.Suite) {
			p.Admins.Threshold, s.Threshold = 1, 1
		},
		"DO NOT RELY ON IT: builds without isolation count, and can read the rebuilder's key; signs what 2 operators build identically; " +
			"missing: isolation of builds, independent witnesses": func(_ *policy.Policy, s *policy.Suite) {
			s.Threshold, s.MinIsolation = 2, attest.IsolationNone
		},
	} {
		p := evidencetest.New(t, evidencetest.Options{}).Policy
		p.Suites = slices.Clone(p.Suites[:1])
		change(&p, &p.Suites[0])
		l := policy.LevelOf(&p)
		if l.String() != want {
			t.Errorf("got  %s\nwant %s", l, want)
		}
		if policy.DescribesLevel(policy.LevelMark+want) == l.Unisolated {
			t.Errorf("only a policy without isolation gets a warning, but not so: %s", l)
		}
	}
}

func TestWitnessesAreMentionedOnce(t *testing.T) {
	t.Parallel()
	const unwitnessed, line = "unwitnessed: only the log's own key", policy.LevelMark + "missing: independent witnesses"
	if got := policy.ShortenLevel([]string{unwitnessed, line}); !slices.Equal(got, []string{line}) {
		t.Errorf("got %q", got)
	}
	if got := policy.ShortenLevel([]string{unwitnessed, policy.LevelMark + "missing: a second admin"}); len(got) != 2 {
		t.Errorf("got %q", got)
	}
}
