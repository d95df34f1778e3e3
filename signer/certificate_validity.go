package signer

import (
	"errors"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

var errNotYetValid = errors.New("is not valid yet")

// checkValid returns a refusal unless the signer holds the certificate, and it is not
// revoked and is valid at both from and until. The dates of an X.509 certificate are not
// checked.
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

// validFrom returns the start of an OpenPGP certificate's validity. It returns zero for an
// X.509 certificate, and for a certificate that is not held or is revoked.
func (s *Signer) validFrom(fingerprint string) attest.Time {
	if c, usable := s.certificate(fingerprint); usable {
		return attest.At(c.Certificate.ValidFrom())
	}
	return 0
}

// checkValidForFiles returns a refusal if one of the suite's certificates for artifacts
// could never sign a release that is decided at the time at. A signature carries the time
// of its decision, so the certificate must be valid then.
//
// A fault that the operator can repair later does not prevent the decision, because
// releases would otherwise miss their deadlines. The operator can add a missing
// certificate, and can extend an expired primary key, because reprosign backdates that
// extension. An expired subkey is refused: another program extends it, and does not
// backdate. Revoked certificates are skipped.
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

// usableCertificates returns the listed certificates that can sign now, on a decision
// made at the time decided. They keep their order. On success it returns at least one,
// and more than one only if allowSeveral is true.
//
// A policy names more than one certificate while a key is replaced. usableCertificates
// skips those that have expired or are revoked. The first remaining certificate is the
// one that all clients have, so if the signer does not hold it or it is not valid yet,
// the result is a refusal and the signature waits. A problem with a later certificate
// does not delay the signature.
func (s *Signer) usableCertificates(listed []policy.Certificate, allowSeveral bool, decided attest.Time) ([]Certificate, error) {
	var signing []Certificate
	var endedReasons []string
	until := max(decided, attest.At(s.now()))
	for _, entry := range listed {
		c, usable := s.certificate(entry.Fingerprint)
		notHeld := !usable && !s.isRevoked(entry.Fingerprint)
		// err says why this certificate cannot sign, and is nil if it can.
		err := s.refuseCertificate(entry.Fingerprint)
		if usable {
			err = s.checkValid(entry.Fingerprint, decided, until)
		}
		switch {
		case err == nil && (allowSeveral || len(signing) == 0):
			signing = append(signing, c)
		case len(signing) > 0:
			// An earlier certificate signs, so this one can be left out.
		case notHeld && len(listed) > 1:
			return nil, refusal(bus.KindUnavailable, "%w, or the admins remove it: reprosign policy edit --remove-certificate %s", err, entry.Fingerprint)
		case notHeld, errors.Is(err, errNotYetValid):
			return nil, err
		// The certificate has expired or is revoked, so try the next one.
		default:
			endedReasons = append(endedReasons, err.Error())
		}
	}
	if len(signing) == 0 {
		return nil, refusal(bus.KindDenied, "%s", strings.Join(endedReasons, "; and "))
	}
	return signing, nil
}
