package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// withdrawFile stores and logs w, an admin's verified statement that a file must no longer
// be signed or listed in an index. e is its envelope. If such a withdrawal of the file is
// already in force, withdrawFile succeeds without storing w.
func (c *Coordinator) withdrawFile(ctx context.Context, w attest.Withdrawal, e *attest.Envelope) (bus.WithdrawReply, error) {
	switch _, err := c.store.Release(ctx, w.File); {
	case err == nil:
		return bus.WithdrawReply{}, bus.Errorf(bus.KindConflict, "%v is the id of a release, not the SHA-256 of a file", w.File)
	case !errors.Is(err, ErrNotFound):
		return bus.WithdrawReply{}, err
	}
	entry, err := c.newRecordEntry(attest.RecordWithdrawal, e)
	if err != nil {
		return bus.WithdrawReply{}, err
	}
	switch err := c.store.WithdrawFile(ctx, w, e, entry); {
	case errors.Is(err, ErrExists): // already withdrawn
	case errors.Is(err, ErrTooLate):
		return bus.WithdrawReply{}, bus.Errorf(bus.KindConflict, "the admins lifted this withdrawal; to withdraw the file again, sign a new withdrawal")
	case err != nil:
		return bus.WithdrawReply{}, err
	default:
		c.metrics.withdrawn.Inc()
		c.log.WarnContext(ctx, "file withdrawn", slog.Any("sha256", w.File), slog.Any("by", w.By), slog.Any("reason", w.Reason))
	}
	return bus.WithdrawReply{}, nil
}

// explainUnknownFile returns the error for a file that no decided release contains. If a
// withdrawal names the file, the error gives its author and reason; this includes
// withdrawals that were lost when the database was restored from a backup. Otherwise the
// error is [ErrNotFound].
func (c *Coordinator) explainUnknownFile(ctx context.Context, sha256 attest.Digest) error {
	found, err := c.store.Withdrawable(ctx, sha256)
	if err != nil {
		return err
	}
	for _, e := range found.Withdrawals {
		if w, err := attest.ParseWithdrawal(e.Payload); err == nil && w.File == sha256 {
			return bus.Errorf(bus.KindConflict, "the file was withdrawn by %s %s: %s", w.Role, w.By, w.Reason)
		}
	}
	return c.lostWithdrawalError(ctx, sha256)
}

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

// NameExemption lists the package names that one approval of the admins exempts from the
// rules of indexes. Until it ends, an index that allows exemptions by name may list these
// packages even if nobody rebuilt them. Other checks still apply, such as those against
// withdrawn files and downgrades.
type NameExemption struct {
	Suite    string      `json:"suite"`
	Packages []string    `json:"packages"` // sorted, and without those that a newer approval names
	Reason   string      `json:"reason"`
	Until    attest.Time `json:"until"`
	LogIndex int64       `json:"logIndex"`
}

// exemptNames verifies that enough admins of the newest policy have signed the exemption by
// name in e, and that the policy admits it. It then adds the exemption to the log.
func (c *Coordinator) exemptNames(ctx context.Context, e *attest.Envelope, newest *policy.Version) error {
	x, err := attest.OpenNameExemption(e, newest.Admins.Keys, newest.Admins.Threshold)
	if err != nil {
		return toApprovalError(err, newest)
	}
	if err := newest.AdmitNameExemption(x); err != nil {
		return denial(err)
	}
	if err := c.checkNotAhead(ctx, x.At); err != nil {
		return err
	}
	logged, err := c.newRecordEntry(attest.RecordApproval, e)
	if err != nil {
		return err
	}
	err = c.store.ExemptNames(ctx, e.Digest(), x, newest.Serial, logged)
	if errors.Is(err, ErrExists) {
		return nil // approved already
	}
	if err != nil {
		return toApprovalError(err, newest)
	}
	c.log.WarnContext(ctx, "exemption by name logged", slog.Any("suite", x.Suite), slog.Any("packages", len(x.Packages)),
		slog.Any("approval", e.Digest()), slog.Any("reason", x.Reason))
	return nil
}

func isNameExemption(e *attest.Envelope) bool {
	_, err := attest.ParseNameExemption(e.Payload)
	return err == nil
}

// exemptIn handles the query [bus.StatusRequest].ExemptName.
func (c *Coordinator) exemptIn(ctx context.Context, name string) bus.StatusReply {
	suites, err := c.store.ExemptIn(ctx, name)
	return bus.StatusReply{ExemptIn: suites, Error: toBusError(err)}
}

// StoredRollback is an [attest.Rollback] that the coordinator has accepted: the admins'
// temporary permission for an index to list an earlier version of a package again.
type StoredRollback struct {
	Envelope *attest.Envelope
	Policy   attest.Digest // the policy whose admins signed it
	LogIndex int64         // of its log entry, or the next free index if the entry is not in the tree yet
}

const newRollbackAdvice = "delete its file, and run reprosign rollback again"

func isRollback(e *attest.Envelope) bool {
	_, err := attest.ParseRollback(e.Payload)
	return err == nil
}

// permitRollback verifies that enough admins of the newest policy have signed the
// permission in e, that the policy admits it, and that it has not ended. It then adds the
// permission to the log.
func (c *Coordinator) permitRollback(ctx context.Context, e *attest.Envelope, newest *policy.Version) error {
	r, err := attest.OpenRollback(e, newest.Admins.Keys, newest.Admins.Threshold)
	if err != nil {
		return toApprovalError(err, newest)
	}
	if err := newest.AdmitRollback(r); err != nil {
		return denial(err)
	}
	if err := c.checkNotAhead(ctx, r.At); err != nil {
		return err
	}
	if err := c.checkNotEnded(ctx, r); err != nil {
		return err
	}
	logged, err := c.newRecordEntry(attest.RecordApproval, e)
	if err != nil {
		return err
	}
	err = c.store.PermitRollback(ctx, e.Digest(), r, newest, logged)
	if errors.Is(err, ErrExists) {
		return c.checkStillUsable(ctx, e.Digest(), r)
	}
	if err != nil {
		return toApprovalError(err, newest)
	}
	c.log.WarnContext(ctx, "permission to go back logged", slog.Any("suite", r.Suite), slog.Any("index", r.Index),
		slog.Any("approval", e.Digest()), slog.Any("reason", r.Reason))
	return nil
}

func (c *Coordinator) checkNotEnded(ctx context.Context, r attest.Rollback) error {
	now, err := c.store.Now(ctx)
	if err != nil {
		return err
	}
	if r.Until <= attest.At(now) {
		return bus.Errorf(bus.KindDenied, "the permission to go back ended at %v; %s", r.Until, newRollbackAdvice)
	}
	return nil
}

// checkStillUsable returns an error if an already logged permission no longer counts,
// because keys that signed it were declared stolen. The log holds a statement only once, so
// resubmitting it with more signatures cannot repair it.
func (c *Coordinator) checkStillUsable(ctx context.Context, approval attest.Digest, r attest.Rollback) error {
	usable, err := c.usableRollbacks(ctx, bus.IndexName{Suite: r.Suite, Index: r.Index})
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(usable, func(e *attest.Envelope) bool { return e.Digest() == approval }) {
		return bus.Errorf(bus.KindConflict, "the log has this permission to go back already, and it no longer counts; %s", newRollbackAdvice)
	}
	return nil
}

// usableRollbacks returns the permissions of an index that have neither ended nor been
// voided by stolen keys. It serves [bus.Conn.Rollbacks].
func (c *Coordinator) usableRollbacks(ctx context.Context, name bus.IndexName) ([]*attest.Envelope, error) {
	stored, err := c.store.Rollbacks(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := c.refreshPolicies(ctx); err != nil {
		return nil, err
	}
	var usable []*attest.Envelope
	for _, r := range stored {
		if c.hasEnoughAdmins(r) {
			usable = append(usable, r.Envelope)
		}
	}
	return usable, nil
}

// hasEnoughAdmins reports whether the signatures on r still reach the admins' threshold
// of r's own policy. A later policy can declare that a key was already stolen when r was
// logged, and that key's signature then does not count. Each later policy is checked
// separately, and r must pass all. It returns false if r's own policy is unknown.
func (c *Coordinator) hasEnoughAdmins(r StoredRollback) bool {
	under, known := c.trust.ByDigest(r.Policy)
	if !known {
		return false
	}
	signers := r.Envelope.SignedBy(under.Admins.Keys)
	for _, later := range c.trust.Since(under.Serial) {
		notStolen := len(signers)
		for _, key := range signers {
			if _, stolen := later.StolenAt(key, r.LogIndex); stolen {
				notStolen--
			}
		}
		if notStolen < under.Admins.Threshold {
			return false
		}
	}
	return true
}
