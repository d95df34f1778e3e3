package evidencefile

import (
	"bytes"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// Reduce returns b without its short signatures, and without the earlier decisions and
// certificates that only those signatures use. It does not change b.
//
// A short signature is a signature over an rpm header that has fewer notations, so that old
// versions of rpm accept it; see [evidence.ShortNotations]. Reduced bundles are no longer
// written, but existing download directories and repositories contain them.
func Reduce(b *evidence.Bundle) *evidence.Bundle {
	if !slices.ContainsFunc(b.Signatures, isShort) {
		return b
	}
	reduced := *b
	reduced.Signatures = slices.DeleteFunc(slices.Clone(b.Signatures), isShort)
	usedCertificates := map[string]bool{}
	namedDecisions := map[attest.Digest]bool{}
	for _, s := range reduced.Signatures {
		usedCertificates[s.Certificate] = true
		if named, err := s.Decision(); err == nil {
			namedDecisions[named] = true
		}
	}
	// Malformed parts stay, so that verification reports them.
	reduced.Earlier = slices.DeleteFunc(slices.Clone(b.Earlier), func(decision *evidence.Sigstore) bool {
		return decision.Envelope != nil && !namedDecisions[decision.Envelope.Digest()]
	})
	reduced.Certificates = slices.DeleteFunc(slices.Clone(b.Certificates), func(raw []byte) bool {
		c, err := openpgp.ParseCertificate(raw)
		return err == nil && !usedCertificates[c.Fingerprint()]
	})
	return &reduced
}

func isShort(s evidence.Signature) bool {
	_, d := attest.SplitDerived(s.Artifact)
	return d == attest.DeriveRPMHeader && evidence.IsShort(s.Signature)
}

// ReducesTo reports whether reducing whole gives reduced, apart from the proof.
func ReducesTo(whole, reduced *evidence.Bundle) bool {
	candidate := *Reduce(whole)
	candidate.Proof = reduced.Proof
	got, err := candidate.Encode()
	if err != nil {
		return false
	}
	want, err := reduced.Encode()
	return err == nil && bytes.Equal(got, want)
}

// IsReduced reports whether b has fewer signatures over an rpm header than over its
// package, as it does after [Reduce].
func IsReduced(b *evidence.Bundle) bool {
	signatures := map[string]int{}
	for _, s := range b.Signatures {
		signatures[s.Artifact]++
	}
	return slices.ContainsFunc(b.Artifacts, func(a attest.Artifact) bool {
		file, d := attest.SplitDerived(a.Name)
		return d == attest.DeriveRPMHeader && signatures[a.Name] < signatures[file]
	})
}
