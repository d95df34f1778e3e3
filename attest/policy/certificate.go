package policy

import (
	"fmt"
	"slices"
)

// MaySign returns an error unless the certificate with this fingerprint may sign artifacts
// of the suite. That is an OpenPGP certificate with the use [UseArtifacts], or an X.509
// certificate for Secure Boot. [attest.SignatureKind.Signs] determines which artifacts it
// signs.
func (s *Suite) MaySign(fingerprint string) error {
	if slices.Contains(s.SecureBoot, fingerprint) {
		return nil
	}
	return s.checkCertificateUse(fingerprint, UseArtifacts)
}

// MaySignApproved returns an error unless the certificate with this fingerprint may sign
// the suite's approved files and tags, which are signed on people's approval instead of a
// rebuild.
func (s *Suite) MaySignApproved(fingerprint string) error {
	return s.checkCertificateUse(fingerprint, UseApproved)
}

// checkCertificateUse refuses a certificate unless the suite lists it for a use.
func (s *Suite) checkCertificateUse(fingerprint string, use Use) error {
	err := fmt.Errorf("certificate %s: %w of suite %s", clip(fingerprint), ErrUnknown, s.Name)
	// A certificate that is marked as shared may be listed once for each of its uses, so an
	// entry with another use does not end the search.
	for _, c := range s.Certificates {
		if c.Fingerprint != fingerprint {
			continue
		}
		if c.Use == use {
			return nil
		}
		err = fmt.Errorf("certificate %s is for %s in suite %s, not for %s", fingerprint, c.Use.signedObjects(), s.Name, use.signedObjects())
	}
	return err
}

// signedObjects describes, for error messages, what a certificate with this use signs.
func (u Use) signedObjects() string {
	if u == UseApproved {
		return "approved files and tags"
	}
	return string(u)
}

// ApprovedCertificates returns the certificates for the suite's approved files and tags, in
// the policy's order. A signer signs with the first certificate that it can use.
func (s *Suite) ApprovedCertificates() []Certificate {
	var certificates []Certificate
	for _, c := range s.Certificates {
		if c.Use == UseApproved {
			certificates = append(certificates, c)
		}
	}
	return certificates
}

// ApprovedUses returns the number of suites in which the certificate signs approved files
// and tags. If that number is not zero, [Policy.Uses] returns zeros for the certificate.
func (p *Policy) ApprovedUses(fingerprint string) (suites int) {
	for i := range p.Suites {
		if p.Suites[i].MaySignApproved(fingerprint) == nil {
			suites++
		}
	}
	return suites
}

// Uses returns the number of suites whose artifacts the OpenPGP certificate signs, and the
// number of indexes that it signs. Only a certificate that is marked as shared has more
// than one use. See also [Policy.ApprovedUses].
func (p *Policy) Uses(fingerprint string) (suites, indexes int) {
	for i := range p.Suites {
		for _, c := range p.Suites[i].Certificates {
			switch {
			case c.Fingerprint != fingerprint:
			case c.Use == UseArtifacts:
				suites++
			case c.Use == UseIndex:
				indexes++
			}
		}
	}
	return suites, indexes
}

// sharesArtifacts reports whether a certificate for artifacts is shared.
func (p *Policy) sharesArtifacts() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool {
		return slices.ContainsFunc(s.Certificates, func(c Certificate) bool { return c.Use == UseArtifacts && c.Shared })
	})
}
