package signer

import (
	"errors"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

var errNotYetValid = errors.New("is not valid yet")

// checkValid refuses a certificate unless the signer holds it, and it is valid during a whole period.
func (s *Signer) checkValid(fingerprint string, from, until attest.Time) error {
	held, err := s.signatory(fingerprint)
	if err != nil {
		return err
	}
	c, isOpenPGP := held.(Certificate)
	if !isOpenPGP {
		return nil // firmware ignores the dates of an X.509 certificate
	}
	start := attest.At(c.Certificate.ValidFrom())
	if from < start {
		return refusal(bus.KindNotReady, "certificate %s %w: it is from %v, which is later than %v; check the signer's clock", fingerprint, errNotYetValid, start, from)
	}
	end, ends := c.Certificate.Expires()
	if ends && until >= attest.At(end) {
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

// checkValidForFiles refuses to decide a release now if it could never get its signatures, which will
// carry the time of the decision.
//
// A fault that the operator can repair later does not prevent the decision, or releases would miss their
// deadlines. The operator can add a missing certificate, and can extend an expired primary key, because
// reprosign backdates that extension. Another program extends a subkey, and does not backdate.
func (s *Signer) checkValidForFiles(suite *policy.Suite, at attest.Time) error {
	for _, named := range suite.Certificates {
		c, usable := s.certificate(named.Fingerprint)
		if !usable || named.Use != policy.UseArtifacts {
			continue
		}
		isSubkey := named.Fingerprint != c.Certificate.PrimaryFingerprint()
		err := s.checkValid(named.Fingerprint, at, at)
		if errors.Is(err, errNotYetValid) {
			return err
		}
		if err != nil && isSubkey {
			return err
		}
	}
	return nil
}

// usableCertificates returns the named certificates that can sign now, on a decision of the given time.
// It returns at least one, and more only if several may sign. They keep their order.
//
// It skips a certificate that has expired or is revoked. All clients have the first remaining
// certificate, so the signature waits until the signer holds that certificate and it is valid. A fault of
// a later certificate does not hold the signature back.
func (s *Signer) usableCertificates(named []policy.Certificate, several bool, decided attest.Time) ([]Certificate, error) {
	var signing []Certificate
	var ended []string
	until := max(decided, attest.At(s.now()))
	for _, n := range named {
		c, usable := s.certificate(n.Fingerprint)
		missing := !usable && !s.isRevoked(n.Fingerprint)
		err := s.refuseCertificate(n.Fingerprint)
		if usable {
			err = s.checkValid(n.Fingerprint, decided, until)
		}
		switch {
		case err == nil && (several || len(signing) == 0):
			signing = append(signing, c)
		case len(signing) > 0:
			// The certificate that all clients have already signs.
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
