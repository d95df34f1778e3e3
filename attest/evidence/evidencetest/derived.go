package evidencetest

import (
	"bytes"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// Positions of the derived values in the artifact set of a test [World] with
// [Options].Derived. A derived value is one that rebuilders compute from a built file and
// vote on: an Authenticode digest, a package's relations or an rpm header. Each value
// follows its file.
const (
	AuthenticodeAt = 1
	RelationsAt    = 3
	RPMHeaderAt    = 5
)

// allowDerived makes s allow all three kinds of derived value, and names the first of the
// two [SecureBoot] certificates. s must have an index.
func allowDerived(tb testing.TB, s *policy.Suite) {
	tb.Helper()
	certificate, _ := SecureBoot(tb, 0)
	s.SecureBoot, s.RPMHeaders, s.Indexes[0].Relations = []string{certificate.Fingerprint()}, true, true
}

// derive appends a fake value of the derivation d for the last artifact. Only a rebuilder
// could detect that it is fake.
func (r *Release) derive(tb testing.TB, d attest.Derivation) {
	tb.Helper()
	file := r.Artifacts[len(r.Artifacts)-1]
	a, state, err := d.Hash(bytes.NewReader(file.SHA256[:]), file.Name)
	if err != nil {
		tb.Fatal(err)
	}
	r.Files, r.Artifacts, r.States = append(r.Files, file.SHA256[:]), append(r.Artifacts, a), append(r.States, state)
}

// Authenticode returns a Secure Boot signature for the release's decision, made with the
// [SecureBoot] certificate of the given number.
func (r *Release) Authenticode(tb testing.TB, number int) evidence.Signature {
	tb.Helper()
	return r.authenticode(tb, number, attest.Digest(r.Files[AuthenticodeAt]), r.Decision.Digest())
}

func (r *Release) authenticode(tb testing.TB, number int, digest, decision attest.Digest) evidence.Signature {
	tb.Helper()
	certificate, key := SecureBoot(tb, number)
	signature, err := authenticode.Sign(certificate, key, digest, evidence.Reference(r.World.Policy.Log.Origin, decision))
	if err != nil {
		tb.Fatal(err)
	}
	return evidence.Signature{Artifact: r.Artifacts[AuthenticodeAt].Name, Certificate: certificate.Fingerprint(), Kind: attest.Authenticode, Signature: signature}
}

// ShortSignature returns a short signature over the artifact at index at. Such a signature
// has only one notation, which names the release's decision, so that it fits into an rpm
// package. Verifiers accept it only over an rpm header.
func (r *Release) ShortSignature(tb testing.TB, at int) []byte {
	tb.Helper()
	return r.signWith(tb, at, r.decided.Decided, evidence.ShortNotations(r.World.Policy.Log.Origin, r.Decision.Digest()))
}

func (r *Release) signWith(tb testing.TB, at int, created attest.Time, notations []openpgp.Notation) []byte {
	tb.Helper()
	options := openpgp.Options{Created: created.Time(), Notations: notations}
	signature, err := openpgp.SignBytes(r.World.Certificate, Ed25519("openpgp "+Suite), r.Files[at], options)
	if err != nil {
		tb.Fatal(err)
	}
	return signature
}

// withShortHeader returns the evidence of a new release, whose rpm header has a short signature.
func withShortHeader(tb testing.TB, w *World) *evidence.Bundle {
	r := w.Release(tb, 2)
	r.Signatures[RPMHeaderAt] = r.ShortSignature(tb, RPMHeaderAt)
	return build(tb, r.Parts())
}

// soundDerived returns the test cases for valid evidence with derived values.
func soundDerived() []Sound {
	world := Options{Derived: true}
	return []Sound{
		{Name: "a short signature over an rpm header", World: world, Unwitnessed: true, Make: withShortHeader},
		{Name: "derived values", World: world, Unwitnessed: true},
		{Name: "a signature for Secure Boot from an earlier decision", World: world, Unwitnessed: true, Make: func(tb testing.TB, w *World) *evidence.Bundle {
			first := w.Release(tb, 2)
			parts := w.Release(tb, 3).Parts()
			parts.Signatures[len(parts.Signatures)-1] = first.Authenticode(tb, 0)
			parts.Earlier = []evidence.Logged{{Envelope: first.Decision, Proof: first.DecisionProof}}
			return build(tb, parts)
		}},
	}
}

// spoiledDerived returns the test cases with a defect in a derived value or a signature.
func spoiledDerived() []Spoil {
	// In a bundle, the Secure Boot signature has the same index as its derived value has in
	// the artifact set.
	spoils := []Spoil{
		{Name: "X.509 certificate that the policy lacks", Step: "signatures", Why: "not in the policy", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Signatures[AuthenticodeAt] = r.Authenticode(tb, 1)
		}},
		{Name: "Authenticode signature by another certificate", Step: "signatures", Why: "listed under", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Signatures[AuthenticodeAt].Signature = r.Authenticode(tb, 1).Signature
		}},
		{Name: "Authenticode signature of another program", Step: "signatures", Why: "another Authenticode digest", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Signatures[AuthenticodeAt] = r.authenticode(tb, 0, attest.Digest{1}, r.Decision.Digest())
		}},
		{Name: "Authenticode signature on another decision", Step: "signatures", Why: "names no decision", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Signatures[AuthenticodeAt] = r.authenticode(tb, 0, attest.Digest(r.Files[AuthenticodeAt]), attest.Digest{1})
		}},
		{Name: "Authenticode signature that its key did not make", Step: "signatures", Why: "not valid", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			s := b.Signatures[AuthenticodeAt].Signature
			s[len(s)-1] ^= 1
		}},
		{Name: "OpenPGP signature over relations", Step: "bundle", Why: "gets no signature", Spoil: func(_ testing.TB, r *Release, b *evidence.Bundle) {
			s := b.Signatures[0]
			s.Artifact, s.Signature = r.Artifacts[RelationsAt].Name, r.Signatures[RelationsAt]
			b.Signatures = slices.Insert(b.Signatures, RelationsAt, s)
		}},
		{Name: "short signature over a file", Step: "signatures", Why: "name no decision", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Signatures[0].Signature = r.ShortSignature(tb, 0)
		}},
		{Name: "short signature on another decision", Step: "signatures", Why: "name no decision", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Signatures[len(b.Signatures)-1].Signature = r.signWith(tb, RPMHeaderAt, r.decided.Decided, evidence.ShortNotations(Origin, attest.Digest{1}))
		}},
		{Name: "short signature for another log", Step: "signatures", Why: "name no decision", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Signatures[len(b.Signatures)-1].Signature = r.signWith(tb, RPMHeaderAt, r.decided.Decided, evidence.ShortNotations(Origin[1:], r.Decision.Digest()))
		}},
		{Name: "short signature of another time", Step: "signatures", Why: "name no decision", Spoil: func(tb testing.TB, r *Release, b *evidence.Bundle) {
			b.Signatures[len(b.Signatures)-1].Signature = r.signWith(tb, RPMHeaderAt, r.decided.Decided+1, evidence.ShortNotations(Origin, r.Decision.Digest()))
		}},
		{Name: "derived value that nobody voted on", Step: "decision in the log", Why: "another artifact set", Spoil: func(_ testing.TB, _ *Release, b *evidence.Bundle) {
			b.Artifacts[RelationsAt].SHA256[0] ^= 1
		}},
	}
	for i := range spoils {
		spoils[i].World = Options{Derived: true}
	}
	return spoils
}
