package policyedit

import (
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
