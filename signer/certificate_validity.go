package signer

import (
	"errors"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

var errNotYetValid = errors.New("is not valid yet")

// valid reports why a certificate cannot sign at all times of a period.
func (s *Signer) valid(fingerprint string, from, until attest.Time) error {
	held, err := s.signatory(fingerprint)
	c, isOpenPGP := held.(Certificate)
	if !isOpenPGP {
		return err // firmware ignores the dates of an X.509 certificate
	}
	if start := attest.At(c.Certificate.ValidFrom()); from < start {
		return refusal(bus.KindNotReady, "certificate %s %w: it is from %v, which is later than %v; check the signer's clock", fingerprint, errNotYetValid, start, from)
	}
	if end, ends := c.Certificate.Expires(); ends && until >= attest.At(end) {
		return refusal(bus.KindUnavailable, "certificate %s has expired; the signer's operator must run reprosign-signer key extend", fingerprint)
	}
	return nil
}

// validFrom returns the earliest time of a certificate's signatures, or zero if none is known.
func (s *Signer) validFrom(fingerprint string) attest.Time {
	if c, usable := s.certificate(fingerprint); usable {
		return attest.At(c.Certificate.ValidFrom())
	}
	return 0
}

// validForFiles reports why a release that is decided now could never get its signatures, which have
// the time of the decision. What can be fixed later is no reason, or releases would miss their
// deadlines: a certificate that is not held yet, or an expired primary key, whose extension is
// backdated. The extension of a subkey is made elsewhere, and is not.
func (s *Signer) validForFiles(suite *policy.Suite, at attest.Time) error {
	for _, named := range suite.Certificates {
		c, usable := s.certificate(named.Fingerprint)
		if !usable || named.Use != policy.UseArtifacts {
			continue
		}
		isSubkey := named.Fingerprint != c.Certificate.PrimaryFingerprint()
		if err := s.valid(named.Fingerprint, at, at); errors.Is(err, errNotYetValid) || err != nil && isSubkey {
			return err
		}
	}
	return nil
}

// usableCertificates returns those of the named certificates that sign now on a decision of some
// time: at least one, and more only if several may sign, in their order.
//
// One that has expired or is revoked is left out. The first of the others is the one that all
// clients have, so the signature waits until it is held and valid. A second one must not hold it back.
func (s *Signer) usableCertificates(named []policy.Certificate, several bool, decided attest.Time) ([]Certificate, error) {
	var signing []Certificate
	var ended []string
	until := max(decided, attest.At(s.now()))
	for _, n := range named {
		c, usable := s.certificate(n.Fingerprint)
		missing := !usable && !s.revoked(n.Fingerprint)
		err := s.unheld(n.Fingerprint)
		if usable {
			err = s.valid(n.Fingerprint, decided, until)
		}
		switch {
		case err == nil && (several || len(signing) == 0):
			signing = append(signing, c)
		case len(signing) > 0:
		case missing && len(named) > 1:
			return nil, refusal(bus.KindUnavailable, "%w, or the admins remove it: reprosign policy edit --remove-certificate %s", err, n.Fingerprint)
		case missing, errors.Is(err, errNotYetValid):
			return nil, err
		default:
			ended = append(ended, err.Error())
		}
	}
	if len(signing) == 0 {
		return nil, refusal(bus.KindDenied, "%s", strings.Join(ended, "; and "))
	}
	return signing, nil
}
