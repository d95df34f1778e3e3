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

// maxApprovalAhead is how far the time in an exemption may lie in the future. No other
// approval could shorten it before that time.
const maxApprovalAhead = 5 * time.Minute

// WithdrawalStore is what a store knows of withdrawals that cover files.
type WithdrawalStore interface {
	// WithdrawFile stores an admin's withdrawal of a file with its log entry. ErrExists
	// if a withdrawal in force names the file already; else ErrTooLate if this one was lifted.
	WithdrawFile(ctx context.Context, w attest.Withdrawal, e *attest.Envelope, entry Entry) error
	// Lift stores that an approval lifts withdrawals, with its log entry. policy is
	// the serial of the policy whose admins signed it: ErrTooLate if there is a newer
	// one by now. ErrNotFound if a withdrawal is unknown, ErrExists if all are lifted,
	// unless the approval is new and renews a lift from before the newest policy.
	Lift(ctx context.Context, digest attest.Digest, a attest.Approval, policy uint64, entry Entry) error
	// Withdrawable returns what there is to withdraw or to lift about a digest.
	Withdrawable(ctx context.Context, about attest.Digest) (*bus.Withdrawable, error)
	// Exemption returns the times of the approval that counts for a file, nil if there is none.
	Exemption(ctx context.Context, file attest.Digest) (*attest.Period, error)
}

// Withdrawable tells what there is to withdraw or to lift about a digest.
func (c api) Withdrawable(ctx context.Context, about attest.Digest) (*bus.Withdrawable, *bus.Error) {
	found, err := c.store.Withdrawable(ctx, about)
	return found, toBusError(err)
}

// Exemption tells the times of the approval that counts for a file.
func (c api) Exemption(ctx context.Context, file attest.Digest) (*attest.Period, *bus.Error) {
	period, err := c.store.Exemption(ctx, file)
	return period, toBusError(err)
}

// SubmitApproval logs an approval of the admins.
func (c api) SubmitApproval(ctx context.Context, approval *attest.Envelope) *bus.Error {
	err := c.submitAdminApproval(ctx, approval)
	if err != nil {
		c.log.WarnContext(ctx, "approval refused", slog.Any("reason", err))
	}
	return toBusError(err)
}

// submitAdminApproval takes an approval of the admins: to lift withdrawals, so that the files may be
// signed again in new releases, to exempt files or names from the rules of indexes, or to let an index go back.
func (c *Coordinator) submitAdminApproval(ctx context.Context, e *attest.Envelope) error {
	if err := c.refreshPolicies(ctx); err != nil {
		return err
	}
	newest := c.trust.Newest()
	if isNameExemption(e) {
		return c.exemptNames(ctx, e, newest)
	}
	if isRollback(e) {
		return c.permitRollback(ctx, e, newest)
	}
	a, err := attest.OpenApproval(e, newest.Admins.Keys, newest.Admins.Threshold)
	if err != nil {
		return refuseApproval(err, newest)
	}
	logged, err := c.newRecordEntry(attest.RecordApproval, e)
	if err != nil {
		return err
	}
	store := c.store.Lift
	if a.Kind == attest.ApprovalListing {
		store = c.exempt
	}
	err = store(ctx, e.Digest(), a, newest.Serial, logged)
	if errors.Is(err, ErrExists) {
		return nil // approved already
	}
	if err != nil {
		return refuseApproval(err, newest)
	}
	c.log.WarnContext(ctx, "approval of the admins logged", slog.Any("kind", a.Kind), slog.Any("digests", a.Digests), slog.Any("approval", e.Digest()), slog.Any("reason", a.Reason))
	return nil
}

// refuseApproval turns an error from opening or storing an approval into the answer to the admins.
func refuseApproval(err error, newest *policy.Version) error {
	switch {
	case errors.Is(err, attest.ErrTooFewSigned):
		return bus.Errorf(bus.KindDenied, "%v, by policy %d", err, newest.Serial)
	case errors.Is(err, ErrNewerApproval):
		return bus.Errorf(bus.KindConflict, "%v; to change that, sign a new approval", err)
	case errors.Is(err, ErrTooLate):
		return bus.Errorf(bus.KindConflict, "a policy after policy %d came into force meanwhile; have its admins sign the approval", newest.Serial)
	case errors.Is(err, ErrNotFound):
		return bus.Errorf(bus.KindNotFound, "the approval names an unknown withdrawal")
	}
	return err
}

// exempt stores an exemption, unless it is from the future.
func (c *Coordinator) exempt(ctx context.Context, digest attest.Digest, a attest.Approval, serial uint64, entry Entry) error {
	if err := c.checkNotAhead(ctx, a.At); err != nil {
		return err
	}
	return c.store.Exempt(ctx, digest, a, serial, entry)
}

// checkNotAhead refuses the time of an exemption if it is in the future.
func (c *Coordinator) checkNotAhead(ctx context.Context, at attest.Time) error {
	now, err := c.store.Now(ctx)
	if err != nil {
		return err
	}
	if at > attest.At(now).Add(maxApprovalAhead) {
		return bus.Errorf(bus.KindDenied, "the approval is from %v, and now it is %v; fix the clock of the first admin, and sign a new approval", at, attest.At(now))
	}
	return nil
}
