package store

import (
	"context"
	"errors"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/internal/service/health"
)

// PublishFindings replaces the health findings that the dashboard shows. It writes only if
// they have changed.
func (w *Writer) PublishFindings(ctx context.Context, findings []health.Finding) error {
	const doing = "storing findings"
	data, err := json.Marshal(findings)
	if err != nil {
		return wrap(doing, err)
	}
	// Commit asynchronously: the findings may report that the standby is down.
	return w.txAsync(ctx, doing, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `UPDATE findings SET list = $1 WHERE list <> $1`, data)
		return err
	})
}

// Findings returns the findings that [Writer.PublishFindings] stored last.
func (r *Reader) Findings(ctx context.Context) ([]health.Finding, error) {
	const doing = "reading findings"
	data, err := r.queryBytes(ctx, doing, `SELECT list FROM findings`)
	if err != nil {
		return nil, err
	}
	var findings []health.Finding
	err = json.Unmarshal(data, &findings)
	return findings, wrap(doing, err)
}

func (w *Writer) recordFullDisk(err error) {
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && refused.Code == codeDiskFull {
		w.diskFull.Store(time.Now().Unix())
	}
}

// DiskFull reports whether a transaction has failed for lack of space within the last minute.
// PostgreSQL does not tell how much is left, and small transactions may succeed on a full disk.
func (w *Writer) DiskFull() bool { return time.Since(time.Unix(w.diskFull.Load(), 0)) < time.Minute }
