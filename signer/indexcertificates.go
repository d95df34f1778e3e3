package signer

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// stillNamed returns the certificates that the policy of a decision names for the index, and the
// newest policy too.
func (c *indexCase) stillNamed(under *policy.Version) ([]policy.Certificate, error) {
	suite, err := under.Suite(c.suite.Name)
	if err != nil {
		return nil, err
	}
	newest := c.suite.IndexCertificates(c.rules.Name)
	return slices.DeleteFunc(suite.IndexCertificates(c.rules.Name), func(was policy.Certificate) bool {
		return !slices.ContainsFunc(newest, func(is policy.Certificate) bool { return is.Fingerprint == was.Fingerprint })
	}), nil
}
