package signer

import (
	"crypto"
	"crypto/rsa"
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// signatory is a certificate with its key: OpenPGP or X.509.
type signatory interface {
	fingerprint() string
	encoded() []byte
}

// signatory returns a certificate of either kind that is held and not revoked.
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

// Encoded returns a certificate as it comes with its signatures, or nil unless it is held and not revoked.
func (s *Signer) Encoded(fingerprint string) []byte {
	held, err := s.signatory(fingerprint)
	if err != nil {
		return nil
	}
	return held.encoded()
}

// dedicateKey refuses a key that an OpenPGP certificate and an X.509 certificate would share, so that a
// signature for one purpose cannot serve the other.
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
