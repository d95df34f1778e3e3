package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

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
