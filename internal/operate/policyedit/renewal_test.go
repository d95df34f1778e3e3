package policyedit_test

import (
	"context"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARenewalTurnsOnProtectionsButRaisesNoFormatUnasked(t *testing.T) {
	t.Parallel()
	type confirm = func(context.Context, string) (bool, error)
	answer := func(yes bool) confirm { return func(context.Context, string) (bool, error) { return yes, nil } }
	withIndex := func(x policy.Index) policy.Policy {
		x.Name = "main"
		return policy.Policy{
			Signers: make([]policy.Party, 1), Rebuilders: make([]policy.Rebuilder, 1), // Without them, the format would be 4.
			Suites: []policy.Suite{{Name: "stable", Indexes: []policy.Index{x}}},
		}
	}
	type outcome struct {
		relations, settle bool
		format            uint64
		warnings          int
	}
	for name, c := range map[string]struct {
		index, earlier policy.Index
		confirm        confirm
		want           outcome
	}{
		"format 2":              {want: outcome{format: 2, warnings: 2}},
		"format 2, declined":    {confirm: answer(false), want: outcome{format: 2, warnings: 2}},
		"format 2, confirmed":   {confirm: answer(true), want: outcome{relations: true, settle: true, format: 5}},
		"format 3":              {index: policy.Index{PublishedAs: "trixie"}, want: outcome{relations: true, format: 3, warnings: 1}},
		"format 5":              {index: policy.Index{KeepExempted: true}, want: outcome{relations: true, settle: true, format: 5}},
		"rpm":                   {index: policy.Index{Format: policy.IndexRPM}, want: outcome{settle: true, format: 6}},
		"turned off on purpose": {index: policy.Index{KeepExempted: true}, earlier: policy.Index{Relations: true}, want: outcome{settle: true, format: 5}},
	} {
		var got outcome
		p := withIndex(c.index)
		renewal := policyedit.Renewal{
			Known: []*policy.Version{{Policy: withIndex(c.earlier)}}, ConfirmFormat: c.confirm, Warn: func(string, ...any) { got.warnings++ },
		}
		testkit.Check(t, renewal.Change(t.Context())(&p))
		got.relations = p.Suites[0].Indexes[0].Relations
		got.settle = p.Suites[0].SettleFromQuorum
		got.format = p.Format()
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
