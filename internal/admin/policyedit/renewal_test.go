package policyedit_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARenewalTurnsOnTheProtectionsThatWereNeverOn(t *testing.T) {
	t.Parallel()
	withIndex := func(x policy.Index) policy.Policy {
		x.Name = "main"
		return policy.Policy{Suites: []policy.Suite{{Name: "stable", Indexes: []policy.Index{x}}}}
	}
	type outcome struct{ relations, settle bool }
	for name, c := range map[string]struct {
		index, earlier policy.Index
		want           outcome
	}{
		"never on":              {want: outcome{relations: true, settle: true}},
		"rpm":                   {index: policy.Index{Format: policy.IndexRPM}, want: outcome{settle: true}},
		"turned off on purpose": {earlier: policy.Index{Relations: true}, want: outcome{settle: true}},
	} {
		p := withIndex(c.index)
		testkit.Check(t, policyedit.Renewal{Known: []*policy.Version{{Policy: withIndex(c.earlier)}}}.Apply(&p))
		if got := (outcome{p.Suites[0].Indexes[0].Relations, p.Suites[0].SettleFromQuorum}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
