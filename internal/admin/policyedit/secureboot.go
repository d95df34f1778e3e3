package policyedit

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// AddSecureBoot lets the X.509 certificate with the given fingerprint sign the EFI programs
// of suite, and lets the suite admit executables.
func AddSecureBoot(p *policy.Policy, suite, fingerprint string) error {
	s, err := p.Suite(suite)
	if err != nil {
		return err
	}
	if !slices.Contains(s.SecureBoot, fingerprint) {
		if len(s.SecureBoot) == policy.MaxSecureBootCertificates {
			return failure.Advise(failure.Usagef("suite %s has %d certificates for Secure Boot, and can have no more", suite, len(s.SecureBoot)),
				"first remove one, such as the oldest: reprosign secure-boot remove %s", s.SecureBoot[0])
		}
		s.SecureBoot = append(s.SecureBoot, fingerprint)
	}
	s.Kinds = appendUnique(s.Kinds, packaging.Executable)
	return nil
}

// RemoveSecureBoot removes the X.509 certificate with the given fingerprint from the suite
// that has it.
func RemoveSecureBoot(p *policy.Policy, fingerprint string) error {
	unknown := failure.Usagef("the policy has no certificate %s for Secure Boot", fingerprint)
	for i := range p.Suites {
		s := &p.Suites[i]
		for j, named := range s.SecureBoot {
			if named == fingerprint {
				s.SecureBoot = slices.Concat(s.SecureBoot[:j], s.SecureBoot[j+1:]) // nil if none is left
				return nil
			}
			unknown = failure.Advise(unknown, "suite %s has %s", s.Name, named)
		}
	}
	return unknown
}

// secureBootWarnings returns a warning for each suite that has a Secure Boot certificate,
// but does not allow executables.
func secureBootWarnings(p *policy.Policy) (warnings []string) {
	for i := range p.Suites {
		if s := &p.Suites[i]; s.SecureBoot != nil && !slices.Contains(s.Kinds, packaging.Executable) {
			warnings = append(warnings, fmt.Sprintf("suite %s has a certificate for Secure Boot, but refuses EFI programs; add %s to its kinds", s.Name, packaging.Executable))
		}
	}
	return warnings
}

// secureBootChanges returns a warning for each Secure Boot certificate that after removes
// from a suite. Firmware does not read policies, so machines keep trusting such a
// certificate.
func secureBootChanges(before, after *policy.Policy) (warnings []string) {
	for i := range before.Suites {
		oldSuite := &before.Suites[i]
		for _, fingerprint := range oldSuite.SecureBoot {
			if newSuite, err := after.Suite(oldSuite.Name); err != nil || !slices.Contains(newSuite.SecureBoot, fingerprint) {
				warnings = append(warnings, fmt.Sprintf("certificate %s no longer signs for Secure Boot in suite %s; machines that have only this certificate refuse "+
					"the suite's new programs, and start any program that its key signs until the certificate is removed from them", fingerprint, oldSuite.Name))
			}
		}
	}
	return warnings
}
