package signer

import "github.com/reprosign/reprosign/attest/openpgp"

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
