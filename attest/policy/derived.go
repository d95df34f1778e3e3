package policy

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Derivations returns, sorted, the kinds of derived values that releases of s may have. A
// derived value is computed from a built file and voted on with it, for example an rpm
// header or the Authenticode digest of an EFI program.
//
// A request may not ask for any other kind. So a program that is too old to support a kind
// never gets such a request: it cannot read the policy that enables the kind.
func (p *Policy) Derivations(s *Suite) []attest.Derivation {
	var list []attest.Derivation
	if s.SecureBoot != nil {
		list = append(list, attest.DeriveAuthenticode)
	}
	if p.ComparesRelations(s.Name) {
		list = append(list, attest.DeriveRelations)
	}
	if s.RPMHeaders {
		list = append(list, attest.DeriveRPMHeader)
	}
	return list
}

// ComparesRelations reports whether the relations of suite's packages, such as their
// dependencies, are compared with an index. This is so if an index with Relations set
// belongs to suite or lists suite in Also.
func (p *Policy) ComparesRelations(suite string) bool {
	for i := range p.Suites {
		s := &p.Suites[i]
		for j := range s.Indexes {
			x := &s.Indexes[j]
			if x.Relations && (s.Name == suite || slices.Contains(x.Also, suite)) {
				return true
			}
		}
	}
	return false
}

// SigningCertificates returns the fingerprints of the certificates that sign a release with
// the artifacts in set, in the policy's order. The Secure Boot certificates come last, and
// are included only if set has the Authenticode digest of an EFI program.
func (s *Suite) SigningCertificates(set attest.Artifacts) []string {
	var list []string
	for _, c := range s.Certificates {
		if c.Use == UseArtifacts {
			list = append(list, c.Fingerprint)
		}
	}
	if slices.ContainsFunc(set, func(a attest.Artifact) bool { return a.Derivation() == attest.DeriveAuthenticode }) {
		list = append(list, s.SecureBoot...)
	}
	return list
}

// derivationSettings describes, for error messages, the policy setting that enables each
// derivation.
var derivationSettings = map[attest.Derivation]string{
	attest.DeriveAuthenticode: "a certificate in secure_boot",
	attest.DeriveRelations:    "an index with relations: true",
	attest.DeriveRPMHeader:    "rpm_headers: true",
}

// checkDerivations refuses a recipe that asks for a derived value for which the suite has no use.
func (p *Policy) checkDerivations(s *Suite, r attest.Recipe) error {
	asked, err := r.Derivations()
	if err != nil {
		return err
	}
	for _, d := range asked {
		if !slices.Contains(p.Derivations(s), d) {
			return fmt.Errorf("the recipe asks to derive %s, which requires that suite %q has %s", d, s.Name, derivationSettings[d])
		}
	}
	return nil
}

// checkDerived returns an error if a is an Authenticode digest or an rpm header, and the
// suite does not enable that kind of signature.
func (s *Suite) checkDerived(a attest.Artifact) error {
	d := a.Derivation()
	lacksSecureBoot := d == attest.DeriveAuthenticode && s.SecureBoot == nil
	lacksRPMHeaders := d == attest.DeriveRPMHeader && !s.RPMHeaders
	if lacksSecureBoot || lacksRPMHeaders {
		return fmt.Errorf("suite %q: the derived value %q requires %s", s.Name, a.Name, derivationSettings[d])
	}
	return nil
}

// checkSecureBoot validates the Secure Boot certificates of s. No other suite may list any
// of them.
func (p Policy) checkSecureBoot(s *Suite) error {
	if s.SecureBoot == nil {
		return nil
	}
	if err := checkCount("certificates in secure_boot", len(s.SecureBoot), 1, MaxSecureBootCertificates); err != nil {
		return err
	}
	if err := checkList("secure_boot", s.SecureBoot, attest.CheckX509Fingerprint); err != nil {
		return err
	}
	for i := range p.Suites {
		other := &p.Suites[i]
		for _, fingerprint := range other.SecureBoot {
			if other.Name != s.Name && slices.Contains(s.SecureBoot, fingerprint) {
				return malformed("certificate %s is in secure_boot of suite %q too; firmware could not tell whose rules a program has met", fingerprint, clip(other.Name))
			}
		}
	}
	return nil
}

// usesDerivations reports whether any release may have derived values.
func (p *Policy) usesDerivations() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool {
		return s.SecureBoot != nil || s.RPMHeaders || slices.ContainsFunc(s.Indexes, func(x Index) bool { return x.Relations })
	})
}
