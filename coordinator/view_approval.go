package coordinator

import "github.com/reprosign/reprosign/attest"

// ApprovedView is the public information about an approval: a statement in which several
// people permit signing a file or a Git tag that nobody rebuilt. It exists once a decision
// about the approval is in the published log.
type ApprovedView struct {
	ID     attest.Digest       `json:"id"` // of the approval's payload
	Kind   attest.ApprovedKind `json:"kind"`
	Suite  string              `json:"suite"`
	Name   string              `json:"name"`
	Source string              `json:"source,omitzero"` // the project of a tag
	Text   string              `json:"text,omitzero"`   // the tag object without its signature
	Size   int64               `json:"size"`
	SHA256 attest.Digest       `json:"sha256"` // of the file, or of Text
	Why    string              `json:"why"`    // the approvers' reason
	At     attest.Time         `json:"approved"`
	Until  attest.Time         `json:"until"`

	State  string `json:"state"`  // waiting, signed, refused or withdrawn
	Reason string `json:"reason"` // for the state

	// The following fields describe the decision that was signed, or else the newest
	// decision.
	Decision    attest.Digest `json:"decision"`
	Approvers   []string      `json:"approvers"`
	Threshold   int           `json:"threshold"`
	Eligible    int           `json:"eligible"` // how many could have approved
	Certificate string        `json:"certificate"`
	Policy      attest.Digest `json:"policy"`
	LogIndex    int64         `json:"logIndex"`
	Decided     attest.Time   `json:"decided"`

	Signed attest.Time `json:"signed,omitzero"` // when it was signed; stays set after a withdrawal
	// SignedFor is the approval that the signature names: this one, or an earlier one of the same bytes.
	SignedFor attest.Digest `json:"signedFor,omitzero"`
}

// ApprovedFilter selects approvals. An empty field matches all approvals.
type ApprovedFilter struct {
	ID, SHA256  string // the digest or its start, in lower-case hexadecimal
	Kind        attest.ApprovedKind
	Suite, Name string
	Before      int64 // the paging cursor: only decisions with a lower index in the log
}
