package signer

import (
	"crypto"
	"crypto/rsa"
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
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

// signatory is a certificate with its key: a [Certificate] for OpenPGP, or a [secureBoot]
// for X.509.
type signatory interface {
	fingerprint() string
	encoded() []byte
}

// signatory returns the certificate of either kind with this fingerprint. It returns a
// refusal if the signer does not hold it, or if it is a revoked OpenPGP certificate.
func (s *Signer) signatory(fingerprint string) (signatory, error) {
	if c, usable := s.certificate(fingerprint); usable {
		return c, nil
	}
	found, _ := s.certificates.Load(fingerprint)
	if b, held := found.(secureBoot); held {
		return b, nil
	}
	return nil, s.refuseCertificate(fingerprint)
}

// Encoded returns a certificate in the binary form in which replies include it. It returns
// nil if the signer does not hold it, or if it is a revoked OpenPGP certificate.
func (s *Signer) Encoded(fingerprint string) []byte {
	held, err := s.signatory(fingerprint)
	if err != nil {
		return nil
	}
	return held.encoded()
}

// dedicateKey records that the RSA key public belongs to the certificate fingerprint. It
// returns an error if an OpenPGP certificate and an X.509 certificate would share the key,
// so that a signature for one purpose cannot serve the other. It ignores keys other than
// RSA.
func (s *Signer) dedicateKey(public crypto.PublicKey, fingerprint string) error {
	k, isRSA := public.(*rsa.PublicKey)
	if !isRSA {
		return nil
	}
	found, _ := s.rsaKeys.LoadOrStore(string(k.N.Bytes()), fingerprint)
	other, _ := found.(string)
	if attest.IsX509(other) != attest.IsX509(fingerprint) {
		return fmt.Errorf("certificates %s and %s have the same key, but a key for Secure Boot signs nothing else; create another key", other, fingerprint)
	}
	return nil
}

func (c Certificate) fingerprint() string { return c.Certificate.Fingerprint() }

func (c Certificate) encoded() []byte { return c.Certificate.Binary() }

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
