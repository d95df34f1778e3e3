package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// ApprovedSubmission is a request to sign a file or a Git tag that nobody has rebuilt. In
// place of votes it has an approval, a statement that enough authorized people have signed.
type ApprovedSubmission struct {
	Approval *attest.Envelope `json:"approval"`
	State    attest.State     `json:"state,omitempty"` // the SHA-512 hash state after the file's bytes, from which the signer signs without the file; empty for a tag
}

// States of a submitted approval.
const (
	ApprovedWaiting = "waiting" // for the signer's decision, its place in the log, or the signature
	ApprovedSigned  = "signed"
	ApprovedRefused = "refused" // also if it was signed, and then withdrawn
)

// ApprovedStatus is the status of a submitted approval. The signature itself is in the
// evidence.
type ApprovedStatus struct {
	Approval attest.Digest `json:"approval"`
	State    string        `json:"state"`
	Reason   string        `json:"reason"`            // why it is in this state, in one sentence
	LogIndex *int64        `json:"logIndex,omitzero"` // of the decision
	// Earlier is the digest of another approval of the same bytes, if this approval reuses
	// its signature and evidence.
	Earlier attest.Digest `json:"earlier,omitzero"`
}

// ApprovedTask is a request to the signer. With Approval it requests a decision. With
// Decision, which must be in the log, it requests the signature. Exactly one of the two
// must be set.
type ApprovedTask struct {
	Approval *attest.Envelope `json:"approval,omitzero"`
	Decision *attest.Envelope `json:"decision,omitzero"`
	State    attest.State     `json:"state,omitempty"` // SHA-512 state of the file; empty for a tag
}

// ApprovedAnswer is the signer's reply to a valid approval. Exactly one field is set.
type ApprovedAnswer struct {
	Decision *attest.Envelope `json:"decision,omitzero"`
	// Signed identifies a logged decision under which the same key has already signed the
	// same bytes.
	Signed attest.Digest `json:"signed,omitzero"`
}

// ApprovedAPI contains the operations for signing files and tags by approval. They share
// the subjects of [WithdrawAPI] and [StatusAPI]. Clients use the methods of [Conn] with the
// same names.
type ApprovedAPI interface {
	// SubmitApproved verifies and stores an approval. It is called only with a non-nil
	// q.Approval.
	SubmitApproved(ctx context.Context, q ApprovedSubmission) *Error
	ApprovedStatus(ctx context.Context, approval attest.Digest, waitSeconds int) (*ApprovedStatus, *Error)
	// ApprovedEvidence is called only for an approval that ApprovedStatus has reported as signed.
	ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, *Error)
}

func (q *ApprovedSubmission) dispatch(ctx context.Context, api ApprovedAPI) *Error {
	if q.Approval == nil {
		return Errorf(KindInvalid, "approval missing")
	}
	return api.SubmitApproved(ctx, *q)
}

func (q StatusRequest) dispatchApproved(ctx context.Context, api ApprovedAPI) (r StatusReply) {
	r.Approved, r.Error = api.ApprovedStatus(ctx, q.Approved, q.WaitSeconds)
	if r.Error == nil && q.Evidence && r.Approved.State == ApprovedSigned {
		r.Evidence, r.Error = api.ApprovedEvidence(ctx, q.Approved)
	}
	return r
}

func (t *ApprovedTask) dispatch(ctx context.Context, signer Signer) SignReply {
	switch {
	case (t.Approval == nil) == (t.Decision == nil):
		return SignReply{Error: Errorf(KindInvalid, "expected exactly one of: an approval, a decision about one")}
	case t.Approval != nil:
		return signer.DecideApproved(ctx, t.Approval, t.State)
	}
	return signer.SignApproved(ctx, t.Decision, t.State)
}

// SubmitApproved requests a signature for the file or tag that q.Approval names. Use
// [Conn.AwaitApproved] to wait for the outcome.
func (c *Conn) SubmitApproved(ctx context.Context, q ApprovedSubmission) error {
	// Approvals share the subject of withdrawals; see [ApprovedAPI].
	_, err := c.Withdraw(ctx, WithdrawRequest{Approved: &q})
	return err
}

// ApprovedStatus returns the status of the approval whose payload has the given digest. The
// error is of [KindNotFound] if it was never submitted. While the state is
// [ApprovedWaiting], the coordinator waits up to waitSeconds for the state or the reason to
// change. waitSeconds must not exceed [MaxWait].
func (c *Conn) ApprovedStatus(ctx context.Context, approval attest.Digest, waitSeconds int) (ApprovedStatus, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Approved: approval, WaitSeconds: waitSeconds})
	return required(r.Approved, err, KindInternal, "the coordinator's answer has no status of the approval")
}

// ApprovedEvidence returns the evidence bundle of an approval without verifying it. The
// result is nil unless the state is [ApprovedSigned].
func (c *Conn) ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Approved: approval, Evidence: true})
	return r.Evidence, err
}

// AwaitApproved polls the status of a submitted approval until it is signed or refused, or
// ctx ends. It reports delays and retries as [Conn.AwaitIndex] does.
func (c *Conn) AwaitApproved(ctx context.Context, approval attest.Digest) (ApprovedStatus, error) {
	return await(ctx, c, "what was approved",
		func(waitSeconds int) (ApprovedStatus, error) { return c.ApprovedStatus(ctx, approval, waitSeconds) },
		func(s ApprovedStatus) (string, bool) { return s.Reason, s.State == ApprovedWaiting })
}

// DecideApproved requests the signer's decision to sign the file or tag that approval
// names.
func (c SignerClient) DecideApproved(ctx context.Context, approval *attest.Envelope, state attest.State) (SignReply, error) {
	return c.Conn.Sign(ctx, SignRequest{Approved: &ApprovedTask{Approval: approval, State: state}})
}

// SignApproved requests the signature for a decision that is in the log. The signature and
// the statement about it may name an earlier decision about the same bytes. An error of
// [KindConflict] means that the approval has to be decided again.
func (c SignerClient) SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) (SignReply, error) {
	return c.Conn.Sign(ctx, SignRequest{Approved: &ApprovedTask{Decision: decision, State: state}})
}
