package signer

import (
	"crypto"
	"crypto/rsa"
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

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
