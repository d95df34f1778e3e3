package policy

import (
	"fmt"
	"slices"
)

// MaySign reports why the certificate with this fingerprint may not sign
// artifacts of the suite.
func (s *Suite) MaySign(fingerprint string) error {
	err := fmt.Errorf("certificate %s: %w of suite %s", clip(fingerprint), ErrUnknown, s.Name)
	for _, c := range s.Certificates { // a shared one has several entries
		switch {
		case c.Fingerprint != fingerprint:
		case c.Use == UseArtifacts:
			return nil
		default:
			err = fmt.Errorf("certificate %s is for %s in suite %s, not for %s", fingerprint, c.Use, s.Name, UseArtifacts)
		}
	}
	return err
}

// Uses returns of how many suites a certificate signs the artifacts, and how many
// indexes it signs. Only a shared certificate has more than one use.
func (p *Policy) Uses(fingerprint string) (suites, indexes int) {
	for i := range p.Suites {
		for _, c := range p.Suites[i].Certificates {
			switch {
			case c.Fingerprint != fingerprint:
			case c.Use == UseArtifacts:
				suites++
			default:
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
