package signer

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// certificatesOfBothPolicies returns the certificates that decidedUnder, the policy of a
// decision, names for the index, and that the newest policy still names.
func (c *indexCase) certificatesOfBothPolicies(decidedUnder *policy.Version) ([]policy.Certificate, error) {
	suiteThen, err := decidedUnder.Suite(c.suite.Name)
	if err != nil {
		return nil, err
	}
	wasRemoved := func(named policy.Certificate) bool { return c.checkMaySign(c.suite, named.Fingerprint) != nil }
	return slices.DeleteFunc(suiteThen.IndexCertificates(c.rules.Name), wasRemoved), nil
}

// checkMaySign refuses a certificate unless the suite names it for this index. The error
// wraps [indexformat.ErrLaterDate], which tells the publisher to write the index again and
// so get a decision under the newest policy.
func (c *indexCase) checkMaySign(suite *policy.Suite, fingerprint string) error {
	for _, named := range suite.IndexCertificates(c.request.Index) {
		if named.Fingerprint == fingerprint {
			return nil
		}
	}
	return fmt.Errorf("certificate %s does not sign index %s; %w", fingerprint, c.request.Index, indexformat.ErrLaterDate)
}
