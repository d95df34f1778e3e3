package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// ApprovedSubmission asks to have a file or a Git tag signed because enough people approve it.
type ApprovedSubmission struct {
	Approval *attest.Envelope `json:"approval"`
	State    attest.State     `json:"state,omitempty"` // of the file; none for a tag
}

// States of an approval on its way.
const (
	ApprovedWaiting = "waiting" // for the signer's decision, its place in the log, or the signature
	ApprovedSigned  = "signed"
	ApprovedRefused = "refused" // also if it was signed, and then withdrawn
)

// ApprovedStatus is what is known of a submitted approval. The signature is in the evidence.
type ApprovedStatus struct {
	Approval attest.Digest `json:"approval"`
	State    string        `json:"state"`
	Reason   string        `json:"reason"`            // why it is in this state, in one sentence
	LogIndex *int64        `json:"logIndex,omitzero"` // of the decision
	// Earlier is another approval of the same bytes, if this one gets its signature and evidence.
	Earlier attest.Digest `json:"earlier,omitzero"`
}

// ApprovedTask asks the signer for a decision about an approval, or for the signature on a
// decision that is in the log. It has one of the two envelopes.
type ApprovedTask struct {
	Approval *attest.Envelope `json:"approval,omitzero"`
	Decision *attest.Envelope `json:"decision,omitzero"`
	State    attest.State     `json:"state,omitempty"` // of the file; none for a tag
}

// ApprovedAnswer is the signer's answer to an approval that holds. It has one member.
type ApprovedAnswer struct {
	Decision *attest.Envelope `json:"decision,omitzero"`
	// Signed is the logged decision on which the certificate has signed the same bytes already.
	Signed attest.Digest `json:"signed,omitzero"`
}

// ApprovedAPI is how files and tags are signed by approval. Its functions are on the subjects of
// [WithdrawAPI] and [StatusAPI]. The methods of [Conn] with the same names call it. Older
// coordinators refuse them as [KindInvalid].
type ApprovedAPI interface {
	// SubmitApproved gets a submission that has an approval.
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

// SubmitApproved asks to have what an approval names signed. [Conn.AwaitApproved] tells what
// becomes of it.
func (c *Conn) SubmitApproved(ctx context.Context, q ApprovedSubmission) error {
	_, err := c.Withdraw(ctx, WithdrawRequest{Approved: &q})
	return err
}

// ApprovedStatus returns what is known of an approval, by the digest of its payload;
// [KindNotFound] if it was never submitted. The coordinator waits up to waitSeconds, at most
// [MaxWait], for its state or the reason to change.
func (c *Conn) ApprovedStatus(ctx context.Context, approval attest.Digest, waitSeconds int) (ApprovedStatus, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Approved: approval, WaitSeconds: waitSeconds})
	return required(r.Approved, err, KindInternal, "the coordinator's answer has no status of the approval")
}

// ApprovedEvidence returns the evidence bundle of an approval, unverified; nil unless it is signed.
func (c *Conn) ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Approved: approval, Evidence: true})
	return r.Evidence, err
}

// AwaitApproved is [Conn.AwaitIndex] for a submitted approval.
func (c *Conn) AwaitApproved(ctx context.Context, approval attest.Digest) (ApprovedStatus, error) {
	return await(ctx, c, "what was approved",
		func(waitSeconds int) (ApprovedStatus, error) { return c.ApprovedStatus(ctx, approval, waitSeconds) },
		func(s ApprovedStatus) (string, bool) { return s.Reason, s.State == ApprovedWaiting })
}

// DecideApproved asks for the decision that what an approval names may be signed.
func (c SignerClient) DecideApproved(ctx context.Context, approval *attest.Envelope, state attest.State) (SignReply, error) {
	return c.Conn.Sign(ctx, SignRequest{Approved: &ApprovedTask{Approval: approval, State: state}})
}

// SignApproved asks for the signature on a decision that is in the log. The signature and the
// statement about it may name an earlier decision about the same bytes. An error of [KindConflict]
// says that the approval has to be decided again.
func (c SignerClient) SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) (SignReply, error) {
	return c.Conn.Sign(ctx, SignRequest{Approved: &ApprovedTask{Decision: decision, State: state}})
}
