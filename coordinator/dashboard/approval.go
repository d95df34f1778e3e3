package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

// The states of an approval that pages treat differently.
const (
	approvalSigned    = "signed"
	approvalRefused   = "refused"
	approvalWithdrawn = "withdrawn"
)

// Approvals holds one page of the list of approvals. An approval is a statement of several
// people that permits signing a file or Git tag that nobody rebuilt.
type Approvals struct {
	Schema    string     `json:"schema"`
	Approvals []Approved `json:"approvals"` // newest first
	// Next is the query string of the next page. It is empty on the last page.
	Next string `json:"next,omitzero"`

	// Filtered is true if the request has a filter or continues a list.
	Filtered bool `json:"-"`
}

// Approved is a file or tag that people approved, and that nobody rebuilt.
type Approved struct {
	coordinator.ApprovedView

	Sentence string `json:"sentence"` // such as "approved by 2 of 3, not rebuilt"
	Insecure bool   `json:"insecure"` // the decision's policy is marked as insecure
	// URL of the evidence; empty until the approval is signed
	Evidence string `json:"evidence,omitzero"`
	// Binary and Armored are the URLs of the signature. They are set only in the state
	// "signed".
	Binary  string `json:"binary,omitzero"`
	Armored string `json:"armored,omitzero"`
}

// Look returns the icon, word and color tone that show the state. They must differ from
// those of a reproduced file.
func (a Approved) Look() look { //nolint:revive // only templates call it
	switch a.State {
	case approvalSigned:
		return look{"pen", "signed by approval", "near"}
	case approvalRefused:
		return look{"gap", "not signed", "notice"}
	case approvalWithdrawn:
		return look{"back", "withdrawn", "notice"}
	}
	return look{"dots", a.State, "calm"}
}

// ApprovalPage holds the contents of the page about one approval.
type ApprovalPage struct {
	Schema string `json:"schema"`
	Approved

	PolicySerial uint64        `json:"policySerial"`
	Unwitnessed  bool          `json:"unwitnessed"`    // the decision's policy requires too few independent witnesses
	Level        *policy.Level `json:"level,omitzero"` // the safeguards that the policy lacks, if it is marked as insecure
	// Release is a release that has a file with the same bytes, as [Board.releaseWith]
	// finds it.
	Release attest.Digest `json:"release,omitzero"`
}

var approvalsParameters = parameters{
	"suite":  "only approvals in this suite",
	"kind":   "file or tag",
	"name":   "only files or tags with this name",
	"sha256": "only approvals of the file, or the text of a tag, with this SHA-256",
	"limit":  "how many approvals to list, 1 to 200; 50 if absent",
	"before": "continues a list; take the value from the field next of the previous response",
}

func approvalURL(id attest.Digest) string { return "/approvals/" + id.String() }

func (b *Board) approvals(r *http.Request) (any, error) {
	q, err := approvalsParameters.read(r)
	if err != nil {
		return nil, err
	}
	limit, err := q.limit()
	if err != nil {
		return nil, err
	}
	f, err := approvedFilterOf(q)
	if err != nil {
		return nil, err
	}
	// Read one more than limit, to find out whether there is a next page.
	found, err := b.listApproved(r.Context(), f, limit+1)
	page := Approvals{Schema: "reprosign.approvals.v1", Approvals: found, Filtered: f != coordinator.ApprovedFilter{}}
	if len(found) > limit {
		page.Approvals = found[:limit]
		page.Next = q.with("before", strconv.FormatInt(found[limit-1].LogIndex, 10)).encode()
	}
	return page, err
}

func approvedFilterOf(q query) (f coordinator.ApprovedFilter, err error) {
	q, _ = q.lower("suite", "kind")
	f = coordinator.ApprovedFilter{Kind: attest.ApprovedKind(q["kind"]), Suite: q["suite"], Name: q["name"]}
	if f.Kind != "" && f.Kind != attest.ApprovedFile && f.Kind != attest.ApprovedTag {
		return f, badRequest("The parameter kind must be file or tag.")
	}
	if q["sha256"] != "" {
		sum, err := readDigest(q["sha256"])
		if err != nil {
			return f, badRequest("The parameter sha256 must have 64 hexadecimal digits.")
		}
		f.SHA256 = sum.String()
	}
	if q["before"] != "" {
		f.Before, err = strconv.ParseInt(q["before"], 10, 64)
		if err != nil || f.Before < 1 {
			return f, badRequest("The list cannot be continued from there.")
		}
	}
	return f, errors.Join(checkWord(f.Suite), checkWord(f.Name))
}

func (b *Board) listApproved(ctx context.Context, f coordinator.ApprovedFilter, limit int) ([]Approved, error) {
	views, err := b.reader.Approved(ctx, f, limit)
	if err != nil {
		return nil, err
	}
	all := make([]Approved, len(views))
	for i, v := range views {
		a := Approved{ApprovedView: v, Sentence: attest.ApprovedDecision{Approvers: v.Approvers, Eligible: v.Eligible}.Sentence()}
		if a.Insecure, err = b.marks.insecure(ctx, v.Policy); err != nil {
			return nil, err
		}
		if !v.Signed.IsZero() {
			a.Evidence = fmt.Sprintf("/api/v1%s/evidence", approvalURL(v.ID))
		}
		if v.State == approvalSigned {
			signature := approvalURL(v.ID) + "/" + signatureStem
			a.Binary, a.Armored = signature+endBinary, signature+endArmored
		}
		all[i] = a
	}
	return all, nil
}

var errNoApproval = &problem{
	http.StatusNotFound, "No such approval",
	"The published log has no decision about this approval. It may not be delivered or decided yet, or its bytes were signed for an earlier approval. reprosign sign says which.",
}

// approvalIn returns the approval that the path names.
func (b *Board) approvalIn(r *http.Request) (Approved, error) {
	id, err := digestIn(r, "approval")
	if err != nil {
		return Approved{}, err
	}
	found, err := b.listApproved(r.Context(), coordinator.ApprovedFilter{ID: id.String()}, 1)
	if err != nil {
		return Approved{}, err
	}
	if len(found) == 0 {
		return Approved{}, errNoApproval
	}
	return found[0], nil
}

func (b *Board) approval(r *http.Request) (any, error) {
	a, err := b.approvalIn(r)
	if err != nil {
		return nil, err
	}
	p, err := b.policies.byDigest(r.Context(), a.Policy)
	if err != nil {
		return nil, err
	}
	page := ApprovalPage{Schema: "reprosign.approval.v1", Approved: a, PolicySerial: p.Serial, Unwitnessed: !p.Witnessed()}
	page.Level = ifInsecure(p, policy.LevelLacks(p, page.Unwitnessed))
	page.Release, err = b.releaseWith(r.Context(), a.SHA256)
	return page, err
}

// releaseWith returns a release that has the file with the SHA-256 sum, either among its
// agreed files or among the files that differed between builds. It returns the zero digest
// if there is none.
func (b *Board) releaseWith(ctx context.Context, sum attest.Digest) (attest.Digest, error) {
	if release, err := b.reader.ByArtifact(ctx, sum); !errors.Is(err, coordinator.ErrNotFound) {
		return release, err
	}
	if f, err := b.reader.DifferingFile(ctx, sum); !errors.Is(err, coordinator.ErrNotFound) {
		return f.Release, err
	}
	return attest.Digest{}, nil
}

// signatureStem is the file name, without extension, in the URL of an approval's signature.
// The approved name is not used, because the name of a tag may have slashes.
const signatureStem = "signature"

var errApprovalWithdrawn = &problem{http.StatusGone, "Withdrawn", "This file or tag was withdrawn, so its signature cannot be downloaded."}

// EvidenceName returns the name under which reprosign verify looks for the evidence.
func (a Approved) EvidenceName() string { return plainFileName(a.Name) + ".evidence.json" }

// approvalEvidence serves the evidence of a signed approval. It does so even after a
// withdrawal, because monitors check every signature in the log.
func (b *Board) approvalEvidence(r *http.Request) (any, error) {
	a, err := b.approvalIn(r)
	if err != nil {
		return nil, err
	}
	stored, err := b.reader.ApprovedEvidence(r.Context(), a.ID)
	if err != nil {
		return nil, err
	}
	return b.evidenceFile(r, stored, a.EvidenceName())
}

// approvalSignature serves the signature of an approval, binary or armored depending on the
// file extension. Caches must revalidate it, so that they stop serving it after a
// withdrawal.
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
	signature, err := b.reader.ApprovedSignature(r.Context(), a.ID)
	if err != nil {
		return nil, err
	}
	return signatureFile(signature, plainFileName(a.Name), armored, response.CacheCheck), nil
}
