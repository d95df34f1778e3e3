package export

import (
	"slices"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// Preferred returns the certificates for the files of a suite, those that most clients have first: in
// the order of the first policy, and then of the next. A policy may be nil, or lack the suite.
func Preferred(suite string, policies ...*policy.Version) []string {
	var fingerprints []string
	for _, p := range policies {
		if p == nil {
			continue
		}
		s, err := p.Suite(suite)
		if err != nil {
			continue
		}
		for _, c := range s.Certificates {
			if c.Use == policy.UseArtifacts {
				fingerprints = append(fingerprints, c.Fingerprint)
			}
		}
	}
	return fingerprints
}

// Signatures returns one binary signature for each signed artifact, by its name: that of the first
// preferred certificate that has made one. gpg, gpgv and pacman refuse a file with several signatures
// unless they have all the keys.
func Signatures(b *evidence.Bundle, preferred []string) map[string][]byte {
	chosen := map[string][]byte{}
	for _, fingerprint := range slices.Backward(preferred) {
		for _, s := range b.Signatures {
			if s.Certificate == fingerprint {
				chosen[s.Artifact] = s.Signature
			}
		}
	}
	return chosen
}
