package policyedit

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// Renewal turns on the protections that a new installation has, and that an older policy
// lacks because it predates them.
type Renewal struct {
	// Known are the policies up to the policy in force. A setting that was on in one of
	// them stays as it is, because the admins have turned it off on purpose.
	Known []*policy.Version
	// KeepRelations and KeepSettle leave a setting alone, because the admin has chosen its value.
	KeepRelations, KeepSettle bool
}

// settleSwitches returns the setting settle_from_quorum of each suite, by the suite's name.
func settleSwitches(p *policy.Policy) map[string]*bool {
	all := map[string]*bool{}
	for i := range p.Suites {
		all[p.Suites[i].Name] = &p.Suites[i].SettleFromQuorum
	}
	return all
}

// relationsSwitches returns the setting relations of each index, by SUITE.INDEX.
func relationsSwitches(p *policy.Policy) map[string]*bool {
	all := map[string]*bool{}
	for _, s := range p.Suites {
		for i := range s.Indexes {
			if x := &s.Indexes[i]; x.Format != policy.IndexRPM { // The signer always compares the entries of rpm packages.
				all[s.Name+"."+x.Name] = &x.Relations
			}
		}
	}
	return all
}

// Apply turns the protections on in p. It is a [Change].
func (r Renewal) Apply(p *policy.Policy) error {
	if !r.KeepSettle {
		r.turnOn(p, settleSwitches)
	}
	if !r.KeepRelations {
		r.turnOn(p, relationsSwitches)
	}
	return nil
}

// turnOn turns on each of the switches of p that has never been on.
func (r Renewal) turnOn(p *policy.Policy, switches func(*policy.Policy) map[string]*bool) {
	for name, on := range switches(p) {
		wasOn := slices.ContainsFunc(r.Known, func(v *policy.Version) bool {
			earlier := switches(&v.Policy)[name]
			return earlier != nil && *earlier
		})
		if !wasOn {
			*on = true
		}
	}
}
