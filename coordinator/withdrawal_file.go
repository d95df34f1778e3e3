package coordinator

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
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
