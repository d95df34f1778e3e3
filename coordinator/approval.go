package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// ApprovedJob is an approval of a file or a tag that waits for the signer: for a decision or,
// once the published log shows one, for the signature.
type ApprovedJob struct {
	Envelope  *attest.Envelope // the approval, as it was last delivered
	State     attest.State     // of a file
	Fence     int64            // the lease's number
	Attempts  int              // how often this step was leased, this time included
	Decision  attest.Digest    // zero if there is none, or no longer
	Decisions int              // how many were logged since it began to wait
	Withdrawn string           // who withdrew the file and why; empty if nobody did
}

// ApprovedDecision is a sealed decision about an approval on its way into the store.
type ApprovedDecision struct {
	Envelope *attest.Envelope
	Decision attest.ApprovedDecision
	Entry    Entry
	// Expires is when the decision's policy expires; it is not stored from then on. Zero means never.
	Expires attest.Time
}

// SignedApproved is what the signer made of a logged decision about an approval.
type SignedApproved struct {
	Decision    attest.Digest
	Certificate []byte // binary
	Signature   []byte
	Entry       Entry // of the signer's statement about the signature
	Evidence    []byte
}

// ApprovedStore stores files and tags that are signed by approval. It is part of a [Store].
type ApprovedStore interface {
	// RequestApproved stores a verified approval. One that waits gets this envelope, one that was
	// refused waits again, and one that is signed stays as it is. The error is of
	// [bus.KindDenied] if the file is withdrawn, or another text holds the name of the tag.
	RequestApproved(ctx context.Context, e *attest.Envelope, a attest.SigningApproval, state attest.State) error
	// ApprovedStatus returns what is known of an approval.
	ApprovedStatus(ctx context.Context, approval attest.Digest) (*bus.ApprovedStatus, error)
	// ApprovedEvidence returns the evidence bundle of a signed approval.
	ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, error)
	// ApprovedDecision returns a decision that is in the log; ErrNotFound if none is.
	ApprovedDecision(ctx context.Context, decision attest.Digest) (e *attest.Envelope, logIndex int64, err error)

	// ClaimApproved leases approvals for the signer, those first that have been due longest.
	ClaimApproved(ctx context.Context, limit int, lease time.Duration) ([]ApprovedJob, error)
	// DecideApproved stores a decision with its log entry, and ends the lease; ErrFenced if that
	// was lost. ErrSuperseded if its policy has ended. It refuses what RequestApproved refuses.
	DecideApproved(ctx context.Context, j ApprovedJob, d ApprovedDecision) error
	// RetryApproved has the signer asked again at a time; with anew for another decision. An
	// empty reason keeps the last one. ErrFenced if the lease was lost.
	RetryApproved(ctx context.Context, j ApprovedJob, reason string, retryAt time.Time, redecide bool) error
	// RefuseApproved ends an approval that will not be signed. If it was delivered with other
	// signatures meanwhile, it begins again instead. ErrFenced if the lease was lost.
	RefuseApproved(ctx context.Context, j ApprovedJob, reason string) error

	// FinishApproved stores a signature with its log entry, unless it is there, and gives it to an
	// approval and to the one that its decision is about. It requires no lease, so that the
	// device is not asked again. The error is of [bus.KindDenied] if the file is withdrawn.
	FinishApproved(ctx context.Context, approval attest.Digest, s SignedApproved) error
	// ShareApproved gives an approval the signature on a decision about the same bytes;
	// ErrNotFound if none is stored.
	ShareApproved(ctx context.Context, approval, decision attest.Digest) error
}

// SubmitApproved takes an approval to sign a file or a tag.
func (c api) SubmitApproved(ctx context.Context, q bus.ApprovedSubmission) *bus.Error {
	err := c.submitApproved(ctx, q)
	if err != nil {
		c.log.WarnContext(ctx, "approval to sign not accepted", slog.Any("approval", q.Approval.Digest()), slog.Any("reason", err))
	}
	return toBusError(err)
}

func (c *Coordinator) submitApproved(ctx context.Context, q bus.ApprovedSubmission) error {
	// What is signed is handed out again, whatever the policy and the clock say by now.
	switch known, err := c.store.ApprovedStatus(ctx, q.Approval.Digest()); {
	case err == nil && known.State == bus.ApprovedSigned:
		return nil
	case err != nil && !errors.Is(err, ErrNotFound):
		return err
	}
	a, err := c.verifyApproval(ctx, q.Approval)
	if err != nil && bus.KindOf(err) != bus.KindNotReady { // it may wait for the next policy
		return err
	}
	// The approvers did not sign the state, and anybody can deliver one.
	if _, err := a.State(q.State); err != nil {
		return bus.Errorf(bus.KindInvalid, "%v; use the file that was approved", err)
	}
	return c.store.RequestApproved(ctx, q.Approval, a, q.State)
}

// verifyApproval returns an approval that holds under the newest policy. With an error of
// [bus.KindNotReady] it is returned too: only the policy is not in force.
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
		err = bus.Errorf(bus.KindNotReady, "%v", err)
	case errors.Is(err, attest.ErrMalformed):
		err = bus.Errorf(bus.KindInvalid, "%v", err)
	case err != nil:
		err = denial(err)
	}
	return approved.Approval, err
}

// ApprovedStatus answers what is known of an approval and, if asked to, waits until it is
// signed or refused, or waits for another reason.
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

// ApprovedEvidence answers with the evidence bundle of a signed approval.
func (c api) ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, *bus.Error) {
	bundle, err := c.store.ApprovedEvidence(ctx, approval)
	return bundle, toBusError(err)
}
