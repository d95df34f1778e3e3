package dashboard

import (
	"net/http"

	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

// signatureStem is the name in the URL of an approval's signature. The name of a tag may have slashes.
const signatureStem = "signature"

var errApprovalWithdrawn = &problem{http.StatusGone, "Withdrawn", "This file or tag was withdrawn, so its signature cannot be downloaded."}

// EvidenceName returns the name under which reprosign verify looks for the evidence.
func (a Approved) EvidenceName() string { return plainFileName(a.Name) + ".evidence.json" }

// approvalEvidence serves the evidence of a signed approval. It stays after a withdrawal, since
// monitors check every signature of the log.
func (b *Board) approvalEvidence(r *http.Request) (any, error) {
	a, err := b.approvalIn(r)
	if err != nil {
		return nil, err
	}
	stored, err := b.approved.ApprovedEvidence(r.Context(), a.ID)
	if err != nil {
		return nil, err
	}
	return b.evidenceFile(r, stored, a.EvidenceName(), proofIfNeeded)
}

// approvalSignature serves the signature of an approval, binary or armored by its ending. Caches
// must ask again, or they would serve it after a withdrawal.
func (b *Board) approvalSignature(r *http.Request) (any, error) {
	armored := r.PathValue("file") == signatureStem+endArmored
	if !armored && r.PathValue("file") != signatureStem+endBinary {
		return nil, errNoPage
	}
	a, err := b.approvalIn(r)
	if err != nil {
		return nil, err
	}
	if a.State == approvalWithdrawn {
		return nil, errApprovalWithdrawn
	}
	signature, err := b.approved.ApprovedSignature(r.Context(), a.ID)
	if err != nil {
		return nil, err
	}
	return signatureFile(signature, plainFileName(a.Name), armored, response.CacheCheck), nil
}
