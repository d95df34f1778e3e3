package policyedit_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
)

func TestAdminsAreWarnedThatAHigherThresholdRefusesListedPackages(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		index  policy.IndexFormat
		change int
		warned bool
	}{
		"a higher threshold":       {policy.IndexApt, 1, true},
		"the same threshold":       {policy.IndexApt, 0, false},
		"a lower threshold":        {policy.IndexApt, -1, false},
		"a suite without an index": {"", 1, false},
	} {
		before := evidencetest.New(t, evidencetest.Options{Index: c.index}).Policy
		after := before
		after.Suites = slices.Clone(before.Suites)
		after.Suites[0].Threshold += c.change
		warnings := fmt.Sprint(policyedit.ChangeWarnings(before, after))
		if strings.Contains(warnings, "will refuse the packages of suite stable") != c.warned {
			t.Errorf("%s: the warnings are %s", name, warnings)
		}
	}
}

func TestAdminsAreWarnedThatAnIndexWithoutExemptNamesIsRefused(t *testing.T) {
	t.Parallel()
	with := func(exemptNames bool) policy.Policy {
		p := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt}).Policy
		p.Suites[0].Indexes[0].Rule = attest.IndexAll
		p.Suites[0].Indexes[0].ExemptNames = exemptNames
		return p
	}
	for _, c := range []struct{ before, after, warned bool }{{true, false, true}, {true, true, false}, {false, false, false}} {
		warnings := fmt.Sprint(policyedit.ChangeWarnings(with(c.before), with(c.after)))
		if strings.Contains(warnings, "the whole index is refused") != c.warned {
			t.Errorf("%+v: the warnings are %s", c, warnings)
		}
	}
}
