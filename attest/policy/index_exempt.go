package policy

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// exemptsNames reports whether any index of the suite honors exemptions by name. With such
// an exemption ([attest.NameExemption]), the admins temporarily let an index list a package
// without a decision to sign it.
func (s *Suite) exemptsNames() bool {
	return slices.ContainsFunc(s.Indexes, func(x Index) bool { return x.ExemptNames })
}

// AdmitNameExemption returns an error unless this policy allows the admins to grant
// exemption x. It verifies no signature.
//
// An index of the suite must set [Index].ExemptNames, which requires policy format 5.
// Programs that do not know exemptions by name cannot read such a policy and stop, so no
// two programs disagree about whether the exemption counts.
func (p *Policy) AdmitNameExemption(x attest.NameExemption) error {
	if x.Log != p.Log.Origin {
		return fmt.Errorf("the exemption is for the log %s, not for %s", x.Log, p.Log.Origin)
	}
	s, err := p.Suite(x.Suite)
	if err != nil {
		return err
	}
	if !s.exemptsNames() {
		return fmt.Errorf("policy %d allows no exemptions by name in suite %s; run reprosign policy edit --exempt-names on --suite %s", p.Serial, s.Name, s.Name)
	}
	return nil
}

// usesExemptNames reports whether any index honors exemptions by name.
func (p *Policy) usesExemptNames() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.exemptsNames() })
}
