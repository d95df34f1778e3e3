package signer

import (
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
// One that has expired or is revoked is left out. The first of the others is the one that all
// clients have, so the index waits until it is held. A second one must not hold the index back.
func (s *Signer) indexCertificates(format *indexformat.Format, named []policy.Certificate, decided attest.Time) ([]Certificate, error) {
	var signing []Certificate
	var ended []string
	for _, n := range named {
		c, usable := s.certificate(n.Fingerprint)
		_, held := s.certificates.Load(n.Fingerprint)
		switch {
		case !held && len(signing) > 0:
		case !held && len(named) > 1:
			return nil, refusal(bus.KindUnavailable, "%w, or the admins remove it: reprosign policy edit --remove-certificate %s", s.unheld(n.Fingerprint), n.Fingerprint)
		case !held:
			return nil, s.unheld(n.Fingerprint)
		case !usable:
			ended = append(ended, s.unheld(n.Fingerprint).Error())
		case hasExpired(c, decided):
			ended = append(ended, "certificate "+n.Fingerprint+" has expired; the signer's operator must run reprosign-signer key extend")
		case len(signing) == 0, format.SeveralSigners && !decided.Time().Before(c.Certificate.KeyCreated()): // no signature is older than its key
			signing = append(signing, c)
		}
	}
	if len(signing) == 0 {
		return nil, refusal(bus.KindDenied, "%s", strings.Join(ended, "; and "))
	}
	return signing, nil
}

func hasExpired(c Certificate, at attest.Time) bool {
	end, ends := c.Certificate.Expires()
	return ends && !at.Time().Before(end)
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
