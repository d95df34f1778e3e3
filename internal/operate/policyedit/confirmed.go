package policyedit

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Confirmation is a change of whether suites sign only confirmed builds: files that the
// publisher has built itself, and that a rebuilder has built identically.
type Confirmation struct {
	Required *bool  // nil changes nothing
	Suite    string // empty for all suites
}

// Apply is a [Change] that sets ConfirmedBuilds in the selected suites.
func (c Confirmation) Apply(p *policy.Policy) error {
	if c.Required == nil {
		return nil
	}
	if _, err := p.Suite(c.Suite); err != nil && c.Suite != "" {
		return failure.Advise(failure.New(failure.Usage, err), "reprosign policy show lists the suites")
	}
	for i := range p.Suites {
		if s := &p.Suites[i]; c.Suite == "" || c.Suite == s.Name {
			s.ConfirmedBuilds = *c.Required
		}
	}
	return nil
}

// unconfirmedIndexes returns a warning for each suite that begins to require confirmed builds, and
// has an index that accepts any package. Clients such as apt check only the signature of the index.
func unconfirmedIndexes(before, after *policy.Policy) (warnings []string) {
	for _, suite := range after.Suites {
		old, err := before.Suite(suite.Name)
		begins := suite.ConfirmedBuilds && (err != nil || !old.ConfirmedBuilds)
		if begins && slices.ContainsFunc(suite.Indexes, func(x policy.Index) bool { return x.Rule == attest.IndexReport }) {
			warnings = append(warnings, fmt.Sprintf("an index of suite %s has the rule report, so it can still list packages that nobody confirmed; to prevent this, run reprosign index rule new", suite.Name))
		}
	}
	return warnings
}
