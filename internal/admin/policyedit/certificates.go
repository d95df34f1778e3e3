package policyedit

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// AddCertificate adds a certificate for each use of an existing one, such as signing a
// suite's files or one of its indexes. added and old are their fingerprints. The new
// certificate is listed after the old one, because the first in the list is the certificate
// that all clients have.
func AddCertificate(p *policy.Policy, added, old string) error {
	uses := Uses(p, old)
	if uses == 0 {
		return unknownCertificate(p, "--beside", old)
	}
	if Uses(p, added) > 0 {
		return failure.Advise(failure.Usagef("--add-certificate: the policy has certificate %s already", added),
			"a certificate that was extended keeps its fingerprint, and needs no new policy")
	}
	for i := range p.Suites {
		var list []policy.Certificate
		for _, c := range p.Suites[i].Certificates {
			list = append(list, c)
			if c.Fingerprint == old {
				c.Fingerprint = added
				c.Shared = uses > 1
				list = append(list, c)
			}
		}
		p.Suites[i].Certificates = list
	}
	return nil
}

// Uses returns the number of certificate entries in p that have fingerprint.
func Uses(p *policy.Policy, fingerprint string) int {
	suites, indexes := p.Uses(fingerprint)
	return suites + indexes + p.ApprovedUses(fingerprint)
}

// RemoveCertificate removes the certificate with the fingerprint old from all suites. For
// each of its uses, another certificate must remain for which canSign returns nil. The
// exception is signing approved files and tags in a suite that has no approval rules.
func RemoveCertificate(p *policy.Policy, old string, canSign func(fingerprint string) error) error {
	if Uses(p, old) == 0 {
		return unknownCertificate(p, "--remove-certificate", old)
	}
	isOld := func(c policy.Certificate) bool { return c.Fingerprint == old }
	for i := range p.Suites {
		s := &p.Suites[i]
		for _, c := range s.Certificates {
			// A certificate for approvals needs no successor if the suite has no approval rules.
			if !isOld(c) || c.Use == policy.UseApproved && s.Approvals == nil {
				continue
			}
			if err := checkSuccessor(s, c, canSign); err != nil {
				return err
			}
		}
		s.Certificates = slices.DeleteFunc(s.Certificates, isOld)
	}
	return nil
}

// checkSuccessor returns an error unless s has another certificate with the same use as
// old, for which canSign returns nil.
func checkSuccessor(s *policy.Suite, old policy.Certificate, canSign func(string) error) error {
	what := describeUse(old, "the") + " of suite " + s.Name
	err := failure.Advise(failure.Usagef("--remove-certificate: %s is the only certificate for %s", old.Fingerprint, what),
		"first add its successor: --add-certificate NEW.asc --beside %s", old.Fingerprint)
	for _, c := range s.Certificates {
		if c.Use != old.Use || c.Index != old.Index || c.Fingerprint == old.Fingerprint {
			continue
		}
		err = canSign(c.Fingerprint)
		if err == nil {
			return nil
		}
		err = failure.Usagef("--remove-certificate: nothing could sign %s any more: %w", what, err)
	}
	return err
}

func unknownCertificate(p *policy.Policy, flag, fingerprint string) error {
	err := failure.Usagef("%s: the policy has no certificate %s", flag, fingerprint)
	for _, s := range p.Suites {
		for _, c := range s.Certificates {
			err = failure.Advise(err, "suite %s has %s for %s", s.Name, c.Fingerprint, describeUse(c, "its"))
		}
	}
	return err
}

// describeUse names what a certificate signs in its suite, such as "the files".
func describeUse(c policy.Certificate, article string) string {
	switch c.Use {
	case policy.UseIndex:
		return "index " + c.Index
	case policy.UseApproved:
		return article + " approved files and tags"
	default:
		return article + " files"
	}
}

// IndexKeysDiffer reports whether an index of before has different certificates in after.
// It ignores suites that after lacks.
func IndexKeysDiffer(before, after policy.Policy) bool {
	return slices.ContainsFunc(before.Suites, func(oldSuite policy.Suite) bool {
		newSuite, err := after.Suite(oldSuite.Name)
		return err == nil && slices.ContainsFunc(oldSuite.Indexes, func(x policy.Index) bool {
			return !slices.Equal(oldSuite.IndexCertificates(x.Name), newSuite.IndexCertificates(x.Name))
		})
	})
}
