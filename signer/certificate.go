package signer

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
)

// Hold adds c to the signer's certificates. It may be called while the signer runs. It
// returns an error if the signer already holds the certificate. Unless c is revoked, it
// also returns an error if c.Key is not the certificate's key or also signs for Secure
// Boot. The policy alone determines what a certificate may sign.
func (s *Signer) Hold(c Certificate) error {
	if err := s.checkKeyOfCertificate(c); err != nil {
		return err
	}
	if _, twice := s.certificates.LoadOrStore(c.Certificate.Fingerprint(), c); twice {
		return fmt.Errorf("certificate %s: named twice", c.Certificate.Fingerprint())
	}
	return nil
}

// Replace is like [Signer.Hold], but replaces an earlier version of the certificate if the
// signer holds one. The caller must have checked that signatures which verify with the
// earlier version also verify with c.
func (s *Signer) Replace(c Certificate) error {
	if err := s.checkKeyOfCertificate(c); err != nil {
		return err
	}
	s.certificates.Store(c.Certificate.Fingerprint(), c)
	return nil
}

// checkKeyOfCertificate refuses a certificate whose key is not the key in the device, or
// also signs for Secure Boot. It accepts a revoked certificate, which needs no key.
func (s *Signer) checkKeyOfCertificate(c Certificate) error {
	if c.Revoked {
		return nil
	}
	if !key.SamePublic(c.Key.Public(), c.Certificate.SigningKey()) {
		return fmt.Errorf("certificate %s: the key in the device is not the key of this certificate", c.Certificate.Fingerprint())
	}
	return s.dedicateKey(c.Key.Public(), c.fingerprint())
}

// certificate returns an OpenPGP certificate that is held and not revoked.
func (s *Signer) certificate(fingerprint string) (Certificate, bool) {
	found, _ := s.certificates.Load(fingerprint)
	c, held := found.(Certificate)
	if !held || s.isRevoked(fingerprint) {
		return Certificate{}, false
	}
	return c, true
}

// recordRevocations adds the log's revocations to s.revokedInLog. [Signer.readLog] calls it
// with each view of the log, so it runs before and after each signature.
func (s *Signer) recordRevocations(v ledger.View) {
	for _, r := range v.Revocations() {
		s.revokedInLog.Store(r.Certificate, true)
		s.revokedInLog.Store(r.Key, true)
	}
}

// isRevoked reports whether the log or the signer's operator has revoked a certificate. For
// a certificate that the signer holds, a revocation of its primary key counts too.
func (s *Signer) isRevoked(fingerprint string) bool {
	if _, revoked := s.revokedInLog.Load(fingerprint); revoked {
		return true
	}
	found, _ := s.certificates.Load(fingerprint)
	c, held := found.(Certificate)
	if !held {
		return false
	}
	if c.Revoked {
		return true
	}
	_, revoked := s.revokedInLog.Load(c.Certificate.PrimaryFingerprint())
	return revoked
}

// refuseCertificate returns the refusal for a certificate that [Signer.certificate] does not return.
func (s *Signer) refuseCertificate(fingerprint string) error {
	if s.isRevoked(fingerprint) {
		return refusal(bus.KindUnavailable, "certificate %s is revoked; the admins must add the next one, and `reprosign doctor` prints the steps (%s)", fingerprint, signingkey.ReplacementPage)
	}
	return refusal(bus.KindUnavailable, "certificate %s is not held by this signer; its operator must add it to the signer's configuration, or join again if another signer has it; if it is configured, `reprosign doctor` on the signer's machine says what is wrong", fingerprint)
}

// Held returns the signer's OpenPGP certificates that are not revoked, in no particular
// order.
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
