package policyedit_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestConfirmedBuildsAreSwitchedOnlyInTheNamedSuite(t *testing.T) {
	t.Parallel()
	p := policy.Policy{Suites: []policy.Suite{{Name: "stable"}, {Name: "testing"}}}
	testkit.Check(t, policyedit.Confirmation{Required: new(true), Suite: "stable"}.Apply(&p))
	if !p.Suites[0].ConfirmedBuilds || p.Suites[1].ConfirmedBuilds {
		t.Errorf("suites %+v", p.Suites)
	}
	if err := (policyedit.Confirmation{Required: new(true), Suite: "stabel"}).Apply(&p); err == nil {
		t.Error("an unknown suite is accepted")
	}
}

func TestTwoAdminsWhoMustBothSignDropTheMark(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.Options{}).Policy
	p.Suites = slices.Clone(p.Suites)
	p.Insecure = true
	p.Admins = policy.Admins{Keys: p.Admins.Keys[:2], Threshold: 1}
	testkit.Check(t, policyedit.Operators{AdminThreshold: 2}.Apply(&p))
	if p.Insecure {
		t.Error("the policy keeps the mark")
	}
}
