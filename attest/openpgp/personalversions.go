package openpgp

import "slices"

// SignsWith reports whether the primary key or subkey with this fingerprint is meant for signatures.
func (k *PersonalKey) SignsWith(fingerprint string) bool {
	return slices.ContainsFunc(k.signers, func(s personalSigner) bool { return fingerprintOf(s.key) == fingerprint })
}

// Includes reports whether k accepts every signature that an earlier version of the certificate
// accepts. That holds after a renewal, but not after a key was revoked or left out.
func (k *PersonalKey) Includes(earlier *PersonalKey) bool {
	for _, was := range earlier.signers {
		before, err := was.end()
		if err != nil {
			continue
		}
		kept := slices.ContainsFunc(k.signers, func(s personalSigner) bool {
			end, err := s.end()
			return err == nil && fingerprintOf(s.key) == fingerprintOf(was.key) && firstEnd(before, end).Equal(before)
		})
		if !kept {
			return false
		}
	}
	return true
}
