package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// WithdrawFile stores an admin's withdrawal of a file with its log entry. ErrExists if an
// admin's withdrawal covers the file already; else ErrTooLate if this one was lifted.
func (w *Writer) WithdrawFile(ctx context.Context, withdrawal attest.Withdrawal, e *attest.Envelope, entry coordinator.Entry) error {
	encoded, err := e.Encode()
	if err != nil {
		return err
	}
	d, file := e.Digest(), withdrawal.File
	return w.tx(ctx, "withdrawing file "+file.Short(), func(tx pgx.Tx) error {
		// A file has no row to lock. Lifts take this lock too.
		if err := lockPolicies(ctx, tx); err != nil {
			return err
		}
		var covered, stored bool
		if err := tx.QueryRow(ctx, `
			SELECT EXISTS (SELECT FROM covered_files WHERE sha256 = $1 AND role = 'admin'), EXISTS (SELECT FROM withdrawals WHERE digest = $2)`,
			file[:], d[:]).Scan(&covered, &stored); err != nil {
			return err
		}
		switch {
		case covered:
			return coordinator.ErrExists
		case stored:
			return coordinator.ErrTooLate
		}
		rows, err := tx.Query(ctx, `SELECT id FROM releases WHERE id IN (SELECT release FROM artifacts WHERE sha256 = $1) ORDER BY id FOR NO KEY UPDATE`, file[:])
		holders, err := collect(rows, err, scanDigest)
		if err != nil {
			return err
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		exec(b, `INSERT INTO withdrawals (digest, reason, envelope, leaf) VALUES ($1::bytea, $2, $3, $4)`, d[:], withdrawal.Reason, encoded, leaf)
		exec(b, `INSERT INTO withdrawn_files (sha256, withdrawal, role, author) VALUES ($1::bytea, $2::bytea, $3, $4)`,
			file[:], d[:], string(withdrawal.Role), withdrawal.By)
		noteChanges(b, holders)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox, coordinator.TopicSign, coordinator.TopicEvents)
	})
}
