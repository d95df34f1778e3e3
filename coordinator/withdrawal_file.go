package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// signerTimeout is how long the author of a withdrawal waits for the signer's answer.
const signerTimeout = 3 * time.Second

// withdrawFile takes an admin's withdrawal of a file. The reply has a warning if the signer
// may ignore it.
func (c *Coordinator) withdrawFile(ctx context.Context, w attest.Withdrawal, e *attest.Envelope) (bus.WithdrawReply, error) {
	switch _, err := c.store.Release(ctx, w.File); {
	case err == nil:
		return bus.WithdrawReply{}, bus.Errorf(bus.KindConflict, "%v is the id of a release, not the SHA-256 of a file", w.File)
	case !errors.Is(err, ErrNotFound):
		return bus.WithdrawReply{}, err
	}
	logged, err := c.newRecordEntry(attest.RecordWithdrawal, e)
	if err != nil {
		return bus.WithdrawReply{}, err
	}
	switch err := c.store.WithdrawFile(ctx, w, e, logged); {
	case errors.Is(err, ErrExists): // it cannot be stopped more
	case errors.Is(err, ErrTooLate):
		return bus.WithdrawReply{}, bus.Errorf(bus.KindConflict, "the admins lifted this withdrawal; to withdraw the file again, sign a new withdrawal")
	case err != nil:
		return bus.WithdrawReply{}, err
	default:
		c.metrics.withdrawn.Inc()
		c.log.WarnContext(ctx, "file withdrawn", slog.Any("sha256", w.File), slog.Any("by", w.By), slog.Any("reason", w.Reason))
	}
	return bus.WithdrawReply{Warning: c.oldSignerWarning(ctx)}, nil
}

// oldSignerWarning says why the signer may ignore withdrawals of files, "" if it knows them.
// An older one takes them for invalid log entries and goes on signing indexes.
func (c *Coordinator) oldSignerWarning(ctx context.Context) string {
	within, cancel := context.WithTimeout(ctx, signerTimeout)
	defer cancel()
	err := c.signer.ProbeFileWithdrawals(within)
	switch {
	case err == nil:
		return ""
	case bus.KindOf(err) == bus.KindInvalid:
		c.log.ErrorContext(ctx, "the signer is too old for withdrawals of files and ignores them; upgrade it")
		return "the signer is too old for withdrawals of files: until it is upgraded, it signs indexes that list this file"
	default:
		return "the signer did not answer; if it is older than the coordinator, it may sign indexes that list this file"
	}
}

// explainUnknownFile says why no release is found by a file: the file is withdrawn, or [ErrNotFound].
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
	return c.withdrawnBeforeRestore(ctx, sha256)
}
