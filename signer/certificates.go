package signer

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/key"
)

// Hold adds a certificate to those that the signer signs for, also while it runs. It returns
// an error if the device's key is not the one in the certificate, or if the signer holds the
// certificate already. Only the policy decides what a certificate signs.
func (s *Signer) Hold(c Certificate) error {
	if err := s.admit(c); err != nil {
		return err
	}
	if _, twice := s.certificates.LoadOrStore(c.Certificate.Fingerprint(), c); twice {
		return fmt.Errorf("certificate %s: named twice", c.Certificate.Fingerprint())
	}
	return nil
}

// Replace is [Signer.Hold] for a certificate of which the signer may hold an earlier version. The
// caller must have checked that signatures which verify with that one also verify with this one.
func (s *Signer) Replace(c Certificate) error {
	if err := s.admit(c); err != nil {
		return err
	}
	s.certificates.Store(c.Certificate.Fingerprint(), c)
	return nil
}

func (s *Signer) admit(c Certificate) error {
	if c.Revoked {
		return nil
	}
	if !key.SamePublic(c.Key.Public(), c.Certificate.SigningKey()) {
		return fmt.Errorf("certificate %s: the key in the device is not the key of this certificate", c.Certificate.Fingerprint())
	}
	return s.dedicate(c.Key.Public(), c.fingerprint())
}

// certificate returns an OpenPGP certificate that is held and not revoked.
func (s *Signer) certificate(fingerprint string) (Certificate, bool) {
	found, _ := s.certificates.Load(fingerprint)
	c, held := found.(Certificate)
	if !held || c.Revoked {
		return Certificate{}, false
	}
	return c, true
}

// unheld says why [Signer.certificate] does not return a certificate.
func (s *Signer) unheld(fingerprint string) error {
	if _, revoked := s.certificates.Load(fingerprint); revoked {
		return refusal(bus.KindUnavailable, "certificate %s is revoked; the admins must replace it in the policy: reprosign policy edit --remove-certificate %[1]s", fingerprint)
	}
	return refusal(bus.KindUnavailable, "certificate %s is not held by this signer; its operator must add it to the signer's settings", fingerprint)
}

// usableCertificates returns those of the named certificates that sign on a decision of some time:
// at least one, and more only if several may sign, in their order.
//
// One that has expired or is revoked is left out. The first of the others is the one that all
// clients have, so the signature waits until it is held. A second one must not hold it back.
func (s *Signer) usableCertificates(named []policy.Certificate, several bool, decided attest.Time) ([]Certificate, error) {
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
		case len(signing) == 0, several && !decided.Time().Before(c.Certificate.KeyCreated()): // no signature is older than its key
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
