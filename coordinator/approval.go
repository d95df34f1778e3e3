package coordinator

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// ApprovedJob is a leased approval: a statement in which several people permit signing a
// file or a Git tag that nobody rebuilt. It needs the signer's decision or, once that
// decision is in the published log, the signature.
type ApprovedJob struct {
	Envelope  *attest.Envelope // the approval, as it was last delivered
	State     attest.State     // intermediate SHA-512 state, with which the signer signs a file without reading it
	Fence     int64            // the lease's fencing token
	Attempts  int              // how often this step was leased, this time included
	Decision  attest.Digest    // zero if there is no decision yet, or it was discarded
	Decisions int              // decisions logged since the approval began to wait
	Withdrawn string           // who withdrew the file and why; empty if nobody did
}

// ApprovedDecision is a signed decision about an approval, ready to be stored.
type ApprovedDecision struct {
	Envelope *attest.Envelope
	Decision attest.ApprovedDecision
	Entry    Entry
	// Expires is when the decision's policy expires. From then on, the store refuses the
	// decision. Zero means never.
	Expires attest.Time
}

// SignedApproved holds the signature that the signer made for a logged decision about an
// approval, with its log entry and evidence bundle.
type SignedApproved struct {
	Decision    attest.Digest
	Certificate []byte // binary
	Signature   []byte
	Entry       Entry // of the signer's statement about the signature
	Evidence    []byte
}

// SubmitApproved verifies an approval of a file or a tag, and stores it to be signed.
func (c api) SubmitApproved(ctx context.Context, q bus.ApprovedSubmission) *bus.Error {
	err := c.submitApproved(ctx, q)
	if err != nil {
		c.log.WarnContext(ctx, "approval to sign not accepted", slog.Any("approval", q.Approval.Digest()), slog.Any("reason", err))
	}
	return toBusError(err)
}

func (c *Coordinator) submitApproved(ctx context.Context, q bus.ApprovedSubmission) error {
	// An approval that is already signed is accepted, even if it would no longer verify
	// under the current policy and time.
	switch known, err := c.store.ApprovedStatus(ctx, q.Approval.Digest()); {
	case err == nil && known.State == bus.ApprovedSigned:
		return nil
	case err != nil && !errors.Is(err, ErrNotFound):
		return err
	}
	a, err := c.verifyApproval(ctx, q.Approval)
	if err != nil && bus.KindOf(err) != bus.KindNotReady { // without a policy in force, the approval waits for the next one
		return err
	}
	// The approvers did not sign the hash state, and anybody can submit one, so it must be
	// checked against the approval.
	if _, err := a.State(q.State); err != nil {
		return bus.Errorf(bus.KindInvalid, "%v; use the file that was approved", err)
	}
	return c.store.RequestApproved(ctx, q.Approval, a, q.State)
}

// verifyApproval verifies e under the newest policy, and returns the approval. If the only
// problem is that the policy is not in force, it returns the approval together with an
// error of kind [bus.KindNotReady].
func (c *Coordinator) verifyApproval(ctx context.Context, e *attest.Envelope) (attest.SigningApproval, error) {
	if err := c.refreshPolicies(ctx); err != nil { // another replica may have stored a newer policy
		return attest.SigningApproval{}, err
	}
	now, err := c.store.Now(ctx)
	if err != nil {
		return attest.SigningApproval{}, err
	}
	approved, err := c.trust.Newest().Approve(e, attest.At(now))
	switch {
	case errors.Is(err, policy.ErrNotInForce):
		err = &bus.Error{Kind: bus.KindNotReady, Message: err.Error(), Code: bus.CodeNoPolicy}
	case errors.Is(err, attest.ErrMalformed):
		err = bus.Errorf(bus.KindInvalid, "%v", err)
	case err != nil:
		err = denial(err)
	}
	return approved.Approval, err
}

// ApprovedStatus returns the status of an approval. It first waits up to waitSeconds until
// the approval is signed or refused, or the reason for its wait changes.
func (c api) ApprovedStatus(ctx context.Context, approval attest.Digest, waitSeconds int) (*bus.ApprovedStatus, *bus.Error) {
	var status *bus.ApprovedStatus
	err := c.approved.await(ctx, waitSeconds, func() (waitsFor string, err error) {
		status, err = c.store.ApprovedStatus(ctx, approval)
		if errors.Is(err, ErrNotFound) {
			err = bus.Errorf(bus.KindNotFound, "approval %s was not delivered; run reprosign sign", approval.Short())
		}
		if err != nil || status.State != bus.ApprovedWaiting {
			return "", err
		}
		status.Reason = c.withDelay(status.Reason)
		return status.Reason, nil
	})
	if err != nil {
		return nil, toBusError(err)
	}
	return status, nil
}

// ApprovedEvidence returns the evidence bundle of a signed approval.
func (c api) ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, *bus.Error) {
	bundle, err := c.store.ApprovedEvidence(ctx, approval)
	return bundle, toBusError(err)
}
