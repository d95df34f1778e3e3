package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/coordinator"
)

// UnpublishedEvents returns up to limit changes of releases' states that are not published
// on the message bus yet, oldest first. Database triggers record these changes in the table
// events.
func (w *Writer) UnpublishedEvents(ctx context.Context, limit int) ([]coordinator.Event, error) {
	return confirmedRows(ctx, w, "reading unpublished events", scanEvent, `
		SELECT e.sequence, e.release, o.suite, e.state, e.at
		  FROM events e JOIN openings o ON o.id = e.release
		 ORDER BY e.sequence LIMIT $1`, limit)
}

func scanEvent(row pgx.CollectableRow) (coordinator.Event, error) {
	var e coordinator.Event
	err := row.Scan(&e.Sequence, digest{&e.Release}, &e.Suite, &e.State, timestamp{&e.At})
	return e, err
}

// EventsPublished deletes the events with the given sequence numbers, so that they are not
// published again.
func (w *Writer) EventsPublished(ctx context.Context, sequences []int64) error {
	return w.txAsync(ctx, "marking events as published", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `DELETE FROM events WHERE sequence = ANY($1)`, sequences)
		return err
	})
}
