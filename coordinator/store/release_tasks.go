package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/coordinator"
)

// publishMargin covers a task that was sent to the lost stream, but was marked as published
// only after the new stream was created. Republishing a recent task is harmless, because
// the bus drops the duplicate.
const publishMargin = 30 * time.Second

// TasksLost schedules tasks, the messages that ask rebuilders to build a release, for
// republication after the message bus has lost its stream. The current stream was created
// streamAge ago. TasksLost affects the open releases whose tasks were marked as published
// before that time plus publishMargin.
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
