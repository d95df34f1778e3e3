package evidence

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// ApprovedMediaType is the media type of evidence about a file or a tag that was signed by approval.
const ApprovedMediaType = "application/vnd.reprosign.approved-evidence.v1+json"

// ApprovedBundle is the evidence for one file or tag that people approved and nobody
// rebuilt. Its JSON members have the order and names of docs/spec/approved-evidence.md, so
// that the same evidence always has the same bytes.
type ApprovedBundle struct {
	Certificate []byte             `json:"certificate"`    // OpenPGP, binary
	Decision    *Sigstore          `json:"decision"`       // with its log entry; it contains the approval
	MediaType   string             `json:"mediaType"`      // always [ApprovedMediaType]
	Policies    []*attest.Envelope `json:"policies"`       // oldest first; the decision was made under the last
	Proof       *Proof             `json:"proof,omitzero"` // for verifiers that trust a later policy
	Signature   []byte             `json:"signature"`      // binary packet
}

// ApprovedParts holds the inputs of [BuildApproved].
type ApprovedParts struct {
	Policies    []*attest.Envelope // from the first to the decision's, oldest first
	Decision    Logged
	Certificate *openpgp.Certificate
	Signature   []byte // binary packet
}

// BuildApproved assembles the evidence of an approval and verifies it, as [Build] does for
// a release. The approved file itself is not needed.
func BuildApproved(p ApprovedParts) (*ApprovedBundle, error) {
	b, err := buildApproved(p)
	if err == nil {
		_, err = verifyApproved(b, builderPath(b.Policies))
	}
	if err != nil {
		return nil, fmt.Errorf("building evidence of an approval: %w", err)
	}
	return b, nil
}

func buildApproved(p ApprovedParts) (*ApprovedBundle, error) {
	keys, err := readPolicies(p.Policies)
	if err != nil {
		return nil, err
	}
	if p.Decision.Envelope == nil || p.Certificate == nil {
		return nil, malformed("decision or certificate missing")
	}
	d, err := attest.ParseApprovedDecision(p.Decision.Envelope.Payload)
	if err != nil {
		return nil, err
	}
	b := &ApprovedBundle{Certificate: p.Certificate.Binary(), MediaType: ApprovedMediaType, Policies: p.Policies, Signature: p.Signature}
	if b.Decision, err = keys.newSigstore(p.Decision, d.Policy, d.Signer); err != nil {
		return nil, fmt.Errorf("decision: %w", err)
	}
	return b, nil
}

// ParseApproved reads the evidence of an approval. It accepts exactly the bytes that
// [ApprovedBundle.Encode] writes, and verifies nothing.
func ParseApproved(data []byte) (*ApprovedBundle, error) {
	var b ApprovedBundle
	if err := decode(data, &b); err != nil {
		return nil, fmt.Errorf("parsing evidence of an approval: %w", err)
	}
	return &b, nil
}

// IsApproved reports whether data claims to be evidence for an approved file or tag.
func IsApproved(data []byte) bool { return hasMediaType(data, ApprovedMediaType) }

// Encode returns the bundle's bytes; equal bundles have equal bytes.
func (b *ApprovedBundle) Encode() ([]byte, error) {
	data, err := encode(b)
	if err != nil {
		return nil, fmt.Errorf("encoding evidence of an approval: %w", err)
	}
	return data, nil
}

// Approval returns the envelope that the approvers signed. It verifies nothing.
func (b *ApprovedBundle) Approval() (*attest.Envelope, error) {
	if err := b.check(); err != nil {
		return nil, err
	}
	d, err := attest.ParseApprovedDecision(b.Decision.Envelope.Payload)
	return d.Approval, err
}

// SigstoreBundle returns the decision as a standalone Sigstore bundle, like
// [Bundle.SigstoreBundle]. The decision's subject is the approval, so cosign does not
// accept the bundle for the file.
func (b *ApprovedBundle) SigstoreBundle() ([]byte, error) { return b.Decision.encodeStandalone() }

// check validates the structure and size limits of b. [VerifyApproved] checks its content.
func (b *ApprovedBundle) check() error {
	if b.MediaType != ApprovedMediaType {
		return malformed("media type %.80q, expected %q", b.MediaType, ApprovedMediaType)
	}
	if b.Decision == nil || b.Decision.Envelope == nil {
		return malformed("decision missing")
	}
	if err := checkPolicies(b.Policies); err != nil {
		return err
	}
	if err := checkSize("certificate", b.Certificate, openpgp.MaxCertificate); err != nil {
		return err
	}
	if err := checkSize("signature", b.Signature, openpgp.MaxSignature); err != nil {
		return err
	}
	return b.Proof.check()
}
