package evidence

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// MediaType is the media type of evidence bundles.
const MediaType = "application/vnd.reprosign.evidence.v1+json"

// Limits of bundles.
const (
	// MaxBundle is the maximum size of a bundle in bytes. A bundle with 1,024 artifacts, 7
	// votes and one certificate takes about 2 MiB; the rest leaves room for the other
	// limits.
	MaxBundle = 64 << 20
	// MaxPolicies bounds the chain of policies in a bundle.
	MaxPolicies = 256
	// MaxEarlier bounds [Bundle].Earlier.
	MaxEarlier = 64

	maxSignatures = attest.MaxSet * policy.MaxCertificates
)

// Bundle is the evidence for one release: all that is needed to check offline that the
// rebuilders agreed and that the signer's decision is in the log. Bytes that an earlier
// release has signed keep their signature, so a bundle also holds those earlier decisions.
//
// Its JSON members have the order and names of docs/spec/evidence-bundle.md, and its lists
// are sorted as specified there, so that the same evidence always has the same bytes.
type Bundle struct {
	Artifacts    attest.Artifacts   `json:"artifacts"`
	Certificates [][]byte           `json:"certificates"`    // OpenPGP, binary, sorted by fingerprint
	Claim        *attest.Claim      `json:"claim,omitzero"`  // the publisher's own build, if the request has its salted digest
	Decision     *Sigstore          `json:"decision"`        // with its log entry
	Earlier      []*Sigstore        `json:"earlier"`         // decisions whose signatures are reused, by log index
	MediaType    string             `json:"mediaType"`       // always [MediaType]
	Opening      *attest.Envelope   `json:"opening"`         // the coordinator's start of the release; its digest is the release id
	OpeningProof string             `json:"openingLogProof"` // C2SP tlog-proof of the opening's leaf
	Policies     []*attest.Envelope `json:"policies"`        // oldest first; the last is the release's
	Proof        *Proof             `json:"proof,omitzero"`  // for verifiers that trust a later policy
	Request      *attest.Envelope   `json:"request"`
	Signatures   []Signature        `json:"signatures"` // sorted by artifact, then certificate
	Votes        []*attest.Envelope `json:"votes"`      // votes and failure statements, sorted by digest
}

// Signature is one signature over a file, or over a value that rebuilders derive from a
// file, such as an rpm header.
type Signature struct {
	Artifact    string               `json:"artifact"`
	Certificate string               `json:"certificate"` // fingerprint of the signing key, or of the X.509 certificate
	Kind        attest.SignatureKind `json:"kind"`
	Signature   []byte               `json:"signature"` // binary OpenPGP packet, or PKCS #7 in DER
}

// Parse reads a bundle. It accepts exactly the bytes that [Bundle.Encode]
// writes, and verifies nothing.
func Parse(data []byte) (*Bundle, error) {
	var b Bundle
	if err := decode(data, &b); err != nil {
		return nil, fmt.Errorf("parsing evidence bundle: %w", err)
	}
	return &b, nil
}

// Encode returns the bundle's bytes; equal bundles have equal bytes.
func (b *Bundle) Encode() ([]byte, error) {
	data, err := encode(b)
	if err != nil {
		return nil, fmt.Errorf("encoding evidence bundle: %w", err)
	}
	return data, nil
}

// SigstoreBundle returns the decision as a standalone Sigstore bundle, which an unmodified
// `cosign verify-blob-attestation` can check together with a [TrustedRoot]. Unlike the copy
// in the evidence, its envelope has a key id.
func (b *Bundle) SigstoreBundle() ([]byte, error) { return b.Decision.encodeStandalone() }

// check validates the structure of b: required members, size limits and the order of
// signatures. [Verify] checks the content.
func (b *Bundle) check() error {
	if b.MediaType != MediaType {
		return malformed("media type %.80q, expected %q", b.MediaType, MediaType)
	}
	for what, e := range map[string]*attest.Envelope{"request": b.Request, "opening": b.Opening} {
		if e == nil {
			return malformed("%s missing", what)
		}
	}
	if b.Decision == nil || slices.Contains(b.Earlier, nil) || slices.Contains(b.Policies, nil) || slices.Contains(b.Votes, nil) {
		return malformed("decision, policy or vote missing")
	}
	for _, list := range []struct {
		what           string
		n, least, most int
	}{
		{"policies", len(b.Policies), 1, MaxPolicies},
		{"votes", len(b.Votes), 1, attest.MaxVotes},
		{"earlier decisions", len(b.Earlier), 0, MaxEarlier},
		{"certificates", len(b.Certificates), 0, policy.MaxCertificates},
		{"signatures", len(b.Signatures), 0, maxSignatures},
	} {
		if list.n < list.least || list.n > list.most {
			return malformed("%d %s, %d to %d allowed", list.n, list.what, list.least, list.most)
		}
	}
	if !slices.IsSortedFunc(b.Signatures, compareSignatures) {
		return malformed("signatures are out of order")
	}
	for i, s := range b.Signatures {
		if i > 0 && compareSignatures(b.Signatures[i-1], s) == 0 {
			return malformed("two signatures over %.128q by certificate %.40s; only one is allowed", s.Artifact, s.Certificate)
		}
		if kind := attest.SignatureKindOf(s.Certificate); s.Kind != kind {
			return malformed("signature of kind %.40q, expected %q", s.Kind, kind)
		}
		if !s.Kind.Signs(s.Artifact) {
			return malformed("%.160q gets no signature of kind %s", s.Artifact, s.Kind)
		}
		if err := checkSize("signature", s.Signature, openpgp.MaxSignature); err != nil {
			return err
		}
	}
	return b.Proof.check()
}

func compareSignatures(a, b Signature) int {
	if c := strings.Compare(a.Artifact, b.Artifact); c != 0 {
		return c
	}
	return strings.Compare(a.Certificate, b.Certificate)
}

func compareEnvelopes(a, b *attest.Envelope) int {
	da, db := a.Digest(), b.Digest()
	return bytes.Compare(da[:], db[:])
}
