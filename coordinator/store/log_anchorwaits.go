package store

import "context"

// RecallAnchors ends the waits of decisions that another log has refused: it is
// another one now, or mended.
func (w *Writer) RecallAnchors(ctx context.Context) error {
	_, err := w.pool.Exec(ctx, `
		UPDATE anchors SET claimable_at = clock_timestamp(), attempts = 0 WHERE bundle IS NULL AND reason <> ''`)
	return wrap("rescheduling decisions without an anchor", err)
}
