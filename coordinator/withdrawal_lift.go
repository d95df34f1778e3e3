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

// maxApprovalAhead is how far in the future an exemption or rollback may be dated. The
// exemption with the latest date prevails, so one that was dated far ahead could not be
// shortened until that date.
const maxApprovalAhead = 5 * time.Minute

// Withdrawable returns the releases and withdrawals that concern a digest. See
// [Store.Withdrawable].
func (c api) Withdrawable(ctx context.Context, subject attest.Digest) (*bus.Withdrawable, *bus.Error) {
	found, err := c.store.Withdrawable(ctx, subject)
	return found, toBusError(err)
}

// Exemption returns the period of the newest exemption of file, or nil if there is none.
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

// submitAdminApproval verifies an approval of the admins under the newest policy, and
// logs it. This is not the approval with which people have a file or a tag signed without
// a rebuild. It does one of these things:
//
//   - It lifts withdrawals, so that the files may be signed again in new releases.
//   - It exempts files or package names from the rules of indexes.
//   - It permits an index to be rolled back.
//
// [ErrExists] from the store counts as success, so that the admins can resubmit an
// approval. The exception is a rollback that no longer counts.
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
		return toApprovalError(err, newest)
	}
	entry, err := c.newRecordEntry(attest.RecordApproval, e)
	if err != nil {
		return err
	}
	store := c.store.Lift
	// A listing approval is an exemption of files. Any other approval here is a lift.
	if a.Kind == attest.ApprovalListing {
		store = c.exempt
	}
	err = store(ctx, e.Digest(), a, newest.Serial, entry)
	if errors.Is(err, ErrExists) {
		return nil // approved already
	}
	if err != nil {
		return toApprovalError(err, newest)
	}
	c.log.WarnContext(ctx, "approval of the admins logged", slog.Any("kind", a.Kind), slog.Any("digests", a.Digests), slog.Any("approval", e.Digest()), slog.Any("reason", a.Reason))
	return nil
}

// toApprovalError converts an error from verifying or storing an approval into the error
// that the admins get.
func toApprovalError(err error, newest *policy.Version) error {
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

// exempt stores an exemption of files, unless it is dated too far in the future.
func (c *Coordinator) exempt(ctx context.Context, digest attest.Digest, a attest.Approval, serial uint64, entry Entry) error {
	if err := c.checkNotAhead(ctx, a.At); err != nil {
		return err
	}
	return c.store.Exempt(ctx, digest, a, serial, entry)
}

// checkNotAhead returns an error if at, the date of an approval, is more than
// maxApprovalAhead ahead of the database's clock.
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
