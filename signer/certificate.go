package signer

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/openpgp"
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

// revoked reports whether the signer holds a certificate as revoked.
func (s *Signer) revoked(fingerprint string) bool {
	found, _ := s.certificates.Load(fingerprint)
	c, _ := found.(Certificate)
	return c.Revoked
}

// unheld says why [Signer.certificate] does not return a certificate.
func (s *Signer) unheld(fingerprint string) error {
	if s.revoked(fingerprint) {
		return refusal(bus.KindUnavailable, "certificate %s is revoked; the admins must add the next one to the policy (docs/operate/stolen-key.md), and remove this one: reprosign policy edit --remove-certificate %[1]s --key KEY", fingerprint)
	}
	return refusal(bus.KindUnavailable, "certificate %s is not held by this signer; its operator must add it to the signer's settings", fingerprint)
}

// Held returns the certificates that the signer signs for, in no particular order.
func (s *Signer) Held() []*openpgp.Certificate {
	var held []*openpgp.Certificate
	for key := range s.certificates.Range {
		fingerprint, _ := key.(string)
		if c, usable := s.certificate(fingerprint); usable {
			held = append(held, c.Certificate)
		}
	}
	return held
}
