package signer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/indexformat"
)

// indexCertificates returns those of the named certificates that sign an index which was decided
// at a time: at least one, in their order.
//
// No client accepts an expired one, so it is left out. The first of the others is the one that all
// clients have, and the index waits for it. A second one must not hold the index back.
func (s *Signer) indexCertificates(format *indexformat.Format, named []policy.Certificate, decided attest.Time) ([]Certificate, error) {
	var signing []Certificate
	var expired []string
	for _, n := range named {
		c, held := s.certificate(n.Fingerprint)
		if !held && len(signing) == 0 {
			return nil, errNotHeld(n.Fingerprint, len(named) > 1)
		}
		if !held {
			continue
		}
		if end, ends := c.Certificate.Expires(); ends && !decided.Time().Before(end) {
			expired = append(expired, fmt.Sprintf("certificate %s expired at %v", n.Fingerprint, attest.At(end)))
			continue
		}
		// A signature cannot be older than its key.
		if len(signing) == 0 || format.SeveralSigners && !decided.Time().Before(c.Certificate.KeyCreated()) {
			signing = append(signing, c)
		}
	}
	if len(signing) == 0 {
		return nil, refusal(bus.KindDenied, "%s; the signer's operator must run reprosign-signer key extend", strings.Join(expired, ", and "))
	}
	return signing, nil
}

func errNotHeld(fingerprint string, oneOfTwo bool) error {
	advice := "its operator must add it to the signer's settings"
	if oneOfTwo {
		advice += ", or the admins remove it with reprosign policy edit --remove-certificate " + fingerprint
	}
	return refusal(bus.KindUnavailable, "certificate %s is not held by this signer; %s", fingerprint, advice)
}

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
