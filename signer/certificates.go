package signer

import (
	"crypto"
	"fmt"
)

// Hold adds a certificate to those that the signer signs for, also while it runs. It returns
// an error if the device's key is not the one in the certificate. Only the policy decides what
// a certificate signs.
func (s *Signer) Hold(c Certificate) error {
	fingerprint := c.Certificate.Fingerprint()
	held, ok := c.Key.Public().(interface{ Equal(x crypto.PublicKey) bool })
	if !ok || !held.Equal(c.Certificate.SigningKey()) {
		return fmt.Errorf("certificate %s: the key in the device is not the key of this certificate", fingerprint)
	}
	if _, twice := s.certificates.LoadOrStore(fingerprint, c); twice {
		return fmt.Errorf("certificate %s: named twice", fingerprint)
	}
	return nil
}

func (s *Signer) certificate(fingerprint string) (Certificate, bool) {
	found, _ := s.certificates.Load(fingerprint)
	c, held := found.(Certificate)
	return c, held
}
