package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/coordinator"
)

// publishMargin allows for a task that went to the lost stream, and was marked as published only when
// the new one existed. The bus drops a task that it got so recently.
const publishMargin = 30 * time.Second

// TasksLost has the tasks of open releases published again, if they are older than the stream
// that should hold them.
func (w *Writer) TasksLost(ctx context.Context, streamAge time.Duration) error {
	return w.txWithRetries(ctx, "marking tasks as lost", pgx.TxOptions{}, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `UPDATE releases SET announced_at = NULL WHERE id IN (
			SELECT id FROM releases WHERE state IN ('building', 'held') AND announced_at < now() - $1::interval
			ORDER BY id FOR NO KEY UPDATE)`, streamAge-publishMargin)
		if err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicTasks)
	})
}
