package verify

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
)

// TrustChecksum returns a digest that two people can compare to confirm that their trust
// files, the roots of trust for verification, are equivalent. It is the digest of the
// trusted policy, so it does not depend on how many earlier policies a file has. If the
// file replaces the policy's witnesses, the checksum covers those witnesses too.
func TrustChecksum(trust evidence.Trust) (attest.Digest, error) {
	pinned := trust.Policy.Digest()
	if trust.Witnesses.IsZero() {
		return pinned, nil
	}
	witnesses, err := attest.MarshalCanonical(trust.Witnesses)
	if err != nil {
		return attest.Digest{}, err
	}
	return attest.SHA256(append(pinned[:], witnesses...)), nil
}
