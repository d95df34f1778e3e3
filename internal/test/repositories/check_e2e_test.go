//go:build e2e

package repositories_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
)

// scenario is a test case that runs on a new machine with the install-time check enabled.
type scenario struct {
	name  string             // without commas: it is part of the path in Signed-By, where they separate values
	only  policy.IndexFormat // empty for all package managers
	flags []string           // for reprosign-verify enable
	// second prepares a further source of the machine, which comes first. It may be nil.
	second func(*checkFixture) *thief
	run    func(*checkFixture)
}

// checkInstalls runs the scenarios for manager's format in parallel subtests: both
// forgeries and normal uses of the check.
func checkInstalls(t *testing.T, manager packageManager) {
	t.Helper()
	h := newHistory(t, manager.format)
	all := slices.Concat(forgedPackageScenarios(), forgedIndexScenarios(), mirrorScenarios, usageScenarios, trustScenarios, offlineScenarios, ownFileScenarios, optionScenarios, fleetScenarios, strayScenarios)
	for _, s := range all {
		if s.only != "" && s.only != manager.format {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			c := h.prepareCheckFixture(t)
			if s.second != nil {
				c.second = s.second(c)
			}
			c.start(manager, c.setup(c.sources()...))
			c.enableCheck(s.flags...)
			s.run(c)
		})
	}
}
