package signer

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/signer/key"
)

// HoldSecureBoot adds an X.509 certificate to the signer's certificates. It may be called
// while the signer runs, and repeatedly for the same certificate. It returns an error if k
// is not the certificate's key, or if an OpenPGP certificate has that key. The policy alone
// determines what the certificate may sign.
func (s *Signer) HoldSecureBoot(c *authenticode.Certificate, k key.SHA256Key) error {
	if !key.SamePublic(k.Public(), c.PublicKey()) {
		return fmt.Errorf("certificate %s: the key in the device is not the key of this certificate", c.Fingerprint())
	}
	if err := s.dedicateKey(c.PublicKey(), c.Fingerprint()); err != nil {
		return err
	}
	s.certificates.Store(c.Fingerprint(), secureBoot{c, k})
	return nil
}

// secureBoot is an X.509 certificate and the device's key that signs for it.
type secureBoot struct {
	certificate *authenticode.Certificate
	key         key.SHA256Key
}

func (b secureBoot) fingerprint() string { return b.certificate.Fingerprint() }

func (b secureBoot) encoded() []byte { return b.certificate.DER() }
