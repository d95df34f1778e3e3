package policy

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// exemptsNames reports whether an index of the suite obeys exemptions by name.
func (s *Suite) exemptsNames() bool {
	return slices.ContainsFunc(s.Indexes, func(x Index) bool { return x.ExemptNames })
}

// AdmitNameExemption says why the admins cannot give an exemption by name under this policy, or
// returns nil. It checks no signature.
//
// The policy must have [Index].ExemptNames, and so format 5. Programs that do not know the statement
// stop at that policy, so no two programs disagree about whether the exemption counts.
func (p *Policy) AdmitNameExemption(x attest.NameExemption) error {
	if x.Log != p.Log.Origin {
		return fmt.Errorf("the exemption is for the log %s, not for %s", x.Log, p.Log.Origin)
	}
	s, err := p.Suite(x.Suite)
	if err != nil {
		return err
	}
	if !s.exemptsNames() {
		return fmt.Errorf("policy %d allows no exemptions by name in suite %s; upgrade all parties and verifiers to a version that reads policy format 5, "+
			"then run reprosign policy edit --exempt-names on --suite %s", p.Serial, s.Name, s.Name)
	}
	return nil
}

// usesExemptNames reports whether any index obeys exemptions by name.
func (p *Policy) usesExemptNames() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.exemptsNames() })
}
