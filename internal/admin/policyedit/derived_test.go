package policyedit_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
)

func TestRelationsAndRPMHeadersAreSwitchedOnlyWhereTheFlagsSay(t *testing.T) {
	on, off := new(true), new(false)
	for _, c := range []struct {
		change  policyedit.Derived
		want    [4]bool // relations of a/x, a/y and b/x; rpm headers of b
		refusal string
	}{
		{change: policyedit.Derived{}, want: [4]bool{false, true, false, false}},
		{change: policyedit.Derived{Relations: on}, want: [4]bool{true, true, true, false}},
		{change: policyedit.Derived{Relations: off, Index: "y"}},
		{change: policyedit.Derived{Relations: off, Index: "x"}, want: [4]bool{false, true, false, false}},
		{change: policyedit.Derived{Relations: on, RPMHeaders: on, Suite: "b"}, want: [4]bool{false, true, true, true}},
		{change: policyedit.Derived{Relations: on, Suite: "b", Index: "y"}, refusal: "no index y in suite b"},
		{change: policyedit.Derived{RPMHeaders: on}, refusal: "requires --suite"},
	} {
		p := policy.Policy{Suites: []policy.Suite{
			{Name: "a", Indexes: []policy.Index{{Name: "x"}, {Name: "y", Relations: true}}},
			{Name: "b", Indexes: []policy.Index{{Name: "x"}}},
		}}
		err := c.change.Apply(&p)
		a, b := p.Suites[0], p.Suites[1]
		switch got := [4]bool{a.Indexes[0].Relations, a.Indexes[1].Relations, b.Indexes[0].Relations, b.RPMHeaders}; {
		case c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)):
			t.Errorf("%+v: got %v, want %q", c.change, err, c.refusal)
		case c.refusal == "" && (err != nil || got != c.want):
			t.Errorf("%+v: got %v, %v", c.change, got, err)
		}
	}
}

func TestKeepExemptedIsSwitchedWithoutRelations(t *testing.T) {
	t.Parallel()
	p := &policy.Policy{Suites: []policy.Suite{{Name: "a", Indexes: []policy.Index{{Name: "x", Relations: true}, {Name: "y"}}}}}
	if err := (policyedit.Derived{KeepExempted: new(true), Index: "x"}).Apply(p); err != nil {
		t.Fatal(err)
	}
	want := []policy.Index{{Name: "x", Relations: true, KeepExempted: true}, {Name: "y"}}
	if diff := cmp.Diff(want, p.Suites[0].Indexes); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
