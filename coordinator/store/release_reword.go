package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// Reword updates the explanations of up to limit releases, and returns how many it
// processed. A release is due for this if it closed or ended without an explanation, or if
// it received a late statement. Reword never changes a release's state.
//
// It passes judge the time at which voting closed, or else at which the release ended. If
// the result does not match the stored state, something other than votes ended the release,
// and the stored explanation is kept.
func (w *Writer) Reword(ctx context.Context, limit int, judge func(coordinator.Case, attest.Time) coordinator.Transition) (n int, err error) {
	err = w.txAsync(ctx, "updating explanations after late statements", func(tx pgx.Tx) error {
		type settled struct {
			id     attest.Digest
			state  bus.State
			closed bool
			at     time.Time
		}
		rows, err := tx.Query(ctx, `
			SELECT id, state, closed_at IS NOT NULL, COALESCE(closed_at, ended_at, now())
			  FROM releases WHERE reword_at <= `+asOf+`
			 ORDER BY reword_at LIMIT $1 FOR NO KEY UPDATE SKIP LOCKED`, limit)
		found, err := collect(rows, err, func(row pgx.CollectableRow) (settled, error) {
			var s settled
			err := row.Scan(digest{&s.id}, &s.state, &s.closed, &s.at)
			return s, err
		})
		n = len(found)
		if err != nil || n == 0 {
			return err
		}
		ids := make([]attest.Digest, n)
		for i, s := range found {
			ids[i] = s.id
		}
		cases, err := loadCases(ctx, tx, ids)
		if err != nil {
			return err
		}
		views, explanations := make([]*string, n), make([]*string, n)
		codes := make([]reasonCodes, n)
		var diagnosed diagnoses
		for i, s := range found {
			t := judge(cases[i], attest.At(s.at))
			diagnosed.add(s.id, t.Diagnosis)
			views[i] = viewsLiteral(t.Views)
			// Take the new explanation only if the result matches what happened: the votes
			// closed and the release has not expired since, or the judge arrives at the
			// stored state.
			if t.Close && s.closed && s.state != bus.StateExpired || !t.Close && t.State == s.state {
				explanations[i] = &t.Explanation
				codes[i] = reasonCodes{t.Explanation: t.ExplanationCode}
			}
		}
		if err := diagnosed.write(ctx, tx); err != nil {
			return err
		}
		// The column codes maps texts to their machine-readable codes. With a new
		// explanation, keep only the code of the reason, and add that of the explanation.
		_, err = tx.Exec(ctx, `
			UPDATE releases r
			   SET reword_at = NULL, views = COALESCE(u.views::text[], r.views), explanation = COALESCE(u.explanation, r.explanation),
			       codes = CASE WHEN u.explanation IS NULL THEN r.codes ELSE jsonb_build_object(r.reason, r.codes -> r.reason) || u.codes END
			  FROM unnest($1::bytea[], $2::text[], $3::text[], $4::jsonb[]) AS u (id, views, explanation, codes)
			 WHERE r.id = u.id`, column(ids), views, explanations, codes)
		return err
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}
