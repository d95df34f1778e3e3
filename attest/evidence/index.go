package evidence

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// IndexMediaType is the media type of evidence about a repository index.
const IndexMediaType = "application/vnd.reprosign.index-evidence.v1+json"

// IndexBundle is the evidence for one signed repository index. Its JSON members have the
// order and names of docs/spec/index-evidence.md, so that the same evidence always has the
// same bytes.
type IndexBundle struct {
	Certificate []byte             `json:"certificate"`    // OpenPGP, binary
	Decision    *Sigstore          `json:"decision"`       // with its log entry
	MediaType   string             `json:"mediaType"`      // always [IndexMediaType]
	Policies    []*attest.Envelope `json:"policies"`       // oldest first; the last is the decision's
	Proof       *Proof             `json:"proof,omitzero"` // for verifiers that trust a later policy
	Request     *attest.Envelope   `json:"request"`
	Second      *IndexSigner       `json:"second,omitzero"` // nil unless two certificates have signed
	Signatures  []IndexSignature   `json:"signatures"`      // sorted by kind
}

// IndexSigner is a certificate with its signatures over an index.
type IndexSigner struct {
	Certificate []byte           `json:"certificate"` // OpenPGP, binary
	Signatures  []IndexSignature `json:"signatures"`  // sorted by kind
}

// signers returns the one or two certificates with their signatures, in the order of the policy.
func (b *IndexBundle) signers() []IndexSigner {
	all := []IndexSigner{{b.Certificate, b.Signatures}}
	if b.Second != nil {
		all = append(all, *b.Second)
	}
	return all
}

// Certificates returns the one or two signing certificates in binary form, in the order of
// the policy.
func (b *IndexBundle) Certificates() [][]byte {
	var all [][]byte
	for _, s := range b.signers() {
		all = append(all, s.Certificate)
	}
	return all
}

// Packets returns the signatures of the given kind in the form that clients download: one
// binary packet per certificate, concatenated. It returns nil if there is no such
// signature.
func (b *IndexBundle) Packets(kind attest.SignatureKind) []byte {
	var packets []byte
	for _, by := range b.signers() {
		for _, s := range by.Signatures {
			if s.Kind == kind {
				packets = append(packets, s.Signature...)
			}
		}
	}
	return packets
}

// IndexSignature is one OpenPGP signature over the index.
type IndexSignature struct {
	Kind      attest.SignatureKind `json:"kind"`
	Signature []byte               `json:"signature"` // binary packet
}

// IndexParts holds the inputs of [BuildIndex].
type IndexParts struct {
	Request     *attest.Envelope
	Policies    []*attest.Envelope // from the first to the decision's, oldest first
	Decision    Logged
	Certificate *openpgp.Certificate
	// Signatures holds one signature of each kind that the index's format needs, in any
	// order. For example, apt needs a cleartext and a detached signature.
	Signatures []IndexSignature
	// SecondCertificate and SecondSignatures are set if two certificates have signed.
	SecondCertificate *openpgp.Certificate
	SecondSignatures  []IndexSignature
}

// BuildIndex assembles an index bundle and verifies it, as [Build] does for a release. The
// index file itself is not needed.
func BuildIndex(p IndexParts) (*IndexBundle, error) {
	b, err := buildIndex(p)
	if err == nil {
		v := &indexVerifier{policyPath: builderPath(b.Policies), bundle: b, report: &IndexReport{}}
		_, err = v.verify()
	}
	if err != nil {
		return nil, fmt.Errorf("building evidence of an index: %w", err)
	}
	return b, nil
}

func buildIndex(p IndexParts) (*IndexBundle, error) {
	keys, err := readPolicies(p.Policies)
	if err != nil {
		return nil, err
	}
	if p.Decision.Envelope == nil || p.Certificate == nil {
		return nil, malformed("decision or certificate missing")
	}
	d, err := attest.ParseIndexDecision(p.Decision.Envelope.Payload)
	if err != nil {
		return nil, err
	}
	b := &IndexBundle{
		Certificate: p.Certificate.Binary(), MediaType: IndexMediaType, Policies: p.Policies, Request: p.Request,
		Signatures: slices.SortedFunc(slices.Values(p.Signatures), compareIndexSignatures),
	}
	if p.SecondCertificate != nil {
		b.Second = &IndexSigner{p.SecondCertificate.Binary(), slices.SortedFunc(slices.Values(p.SecondSignatures), compareIndexSignatures)}
	}
	if b.Decision, err = keys.newSigstore(p.Decision, d.Policy, d.Signer); err != nil {
		return nil, fmt.Errorf("decision: %w", err)
	}
	return b, b.check()
}

// ParseIndex reads an index bundle. It accepts exactly the bytes that
// [IndexBundle.Encode] writes, and verifies nothing.
func ParseIndex(data []byte) (*IndexBundle, error) {
	var b IndexBundle
	if err := decode(data, &b); err != nil {
		return nil, fmt.Errorf("parsing evidence of an index: %w", err)
	}
	return &b, nil
}

// IsIndex reports whether data claims to be evidence for a repository index rather than for a release.
func IsIndex(data []byte) bool { return hasMediaType(data, IndexMediaType) }

// Encode returns the bundle's bytes; equal bundles have equal bytes.
func (b *IndexBundle) Encode() ([]byte, error) {
	data, err := encode(b)
	if err != nil {
		return nil, fmt.Errorf("encoding evidence of an index: %w", err)
	}
	return data, nil
}

// check validates the structure of b: required members, size limits and the order of
// signatures. [VerifyIndex] checks the content.
func (b *IndexBundle) check() error {
	if b.MediaType != IndexMediaType {
		return malformed("media type %.80q, expected %q", b.MediaType, IndexMediaType)
	}
	if b.Request == nil || b.Decision == nil || b.Decision.Envelope == nil {
		return malformed("request or decision missing")
	}
	if err := checkPolicies(b.Policies); err != nil {
		return err
	}
	for _, s := range b.signers() {
		if err := s.check(); err != nil {
			return err
		}
	}
	return b.Proof.check()
}

func (by IndexSigner) check() error {
	if err := checkSize("certificate", by.Certificate, openpgp.MaxCertificate); err != nil {
		return err
	}
	if len(by.Signatures) == 0 {
		return malformed("no signature")
	}
	for i, s := range by.Signatures {
		if s.Kind != attest.Cleartext && s.Kind != attest.DetachedBinary {
			return malformed("signature of kind %.40q, expected %q or %q", s.Kind, attest.Cleartext, attest.DetachedBinary)
		}
		if i > 0 && by.Signatures[i-1].Kind >= s.Kind {
			return malformed("signature of kind %s is out of order or listed twice", s.Kind)
		}
		if err := checkSize("signature", s.Signature, openpgp.MaxSignature); err != nil {
			return err
		}
	}
	return nil
}

func compareIndexSignatures(a, b IndexSignature) int { return cmp.Compare(a.Kind, b.Kind) }
