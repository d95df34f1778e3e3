package signer

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// stillNamed returns the certificates that the policy of a decision names for the index, and the
// newest policy too.
func (c *indexCase) stillNamed(under *policy.Version) ([]policy.Certificate, error) {
	suite, err := under.Suite(c.suite.Name)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(suite.IndexCertificates(c.rules.Name), func(was policy.Certificate) bool {
		return c.checkMaySign(c.suite, was.Fingerprint) != nil
	}), nil
}

// checkMaySign reports why a suite does not let a certificate sign the index.
func (c *indexCase) checkMaySign(suite *policy.Suite, fingerprint string) error {
	if !slices.ContainsFunc(suite.IndexCertificates(c.request.Index), func(named policy.Certificate) bool { return named.Fingerprint == fingerprint }) {
		return fmt.Errorf("certificate %s does not sign index %s; %w", fingerprint, c.request.Index, indexformat.ErrLaterDate)
	}
	return nil
}
