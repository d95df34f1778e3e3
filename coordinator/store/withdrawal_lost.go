package store

import (
	"context"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/lostnames"
)

// lockStoppedBy locks and returns the releases that lost withdrawals affect: the attempts
// at their requests, and the releases that have one of their files. A withdrawal is lost if
// the database was restored from a backup that lacks it.
func lockStoppedBy(ctx context.Context, tx pgx.Tx, withdrawals []attest.LostWithdrawal) ([]attest.Digest, error) {
	var requests, files []attest.Digest
	for _, w := range withdrawals {
		requests = append(requests, w.Request)
		files = append(files, w.Files...)
	}
	rows, err := tx.Query(ctx, `
		WITH attempts AS (SELECT id FROM openings WHERE request = ANY($1)),
		     files AS (SELECT unnest($2::bytea[]) AS sha256 UNION SELECT sha256 FROM artifacts WHERE release IN (SELECT id FROM attempts))
		SELECT id FROM releases
		 WHERE id IN (SELECT id FROM attempts UNION SELECT release FROM artifacts JOIN files USING (sha256))
		 ORDER BY id FOR NO KEY UPDATE`, column(requests), column(files))
	return collect(rows, err, scanDigest)
}

// insertLostWithdrawal adds statements to b that store a lost withdrawal, and withdraw its
// request if that has been opened. Unless w.OnlyRelease is set, they also mark its files as
// withdrawn. Signers would refuse that request and these files anyway.
func insertLostWithdrawal(b *pgx.Batch, w attest.LostWithdrawal, leaf int64) error {
	item, err := json.Marshal(attest.Lost{Withdrawals: []attest.LostWithdrawal{w}})
	if err != nil {
		return err
	}
	id := w.ID()
	var request []byte
	if !w.Request.IsZero() {
		request = w.Request[:]
	}
	exec(b, `
		INSERT INTO lost_items (id, item, files, statement, request, reason, leaf)
		VALUES ($1::bytea, $2, COALESCE($3::bytea[], '{}'), $4::bytea, $5::bytea, $6, $7) ON CONFLICT DO NOTHING`,
		id[:], item, column(w.Files), w.Statement[:], request, lostnames.Reason(w), leaf)
	if !w.OnlyRelease {
		// Some files already have their rows if the coordinator has logged the original
		// withdrawal again.
		exec(b, `
			INSERT INTO withdrawn_files (sha256, withdrawal, role, author)
			SELECT sha256, $1::bytea, $2, $3
			  FROM (SELECT unnest($4::bytea[]) AS sha256
			        UNION SELECT a.sha256 FROM openings o JOIN artifacts a ON a.release = o.id WHERE o.request = $5::bytea
			        EXCEPT SELECT sha256 FROM withdrawn_files WHERE withdrawal = $6::bytea) files
			ON CONFLICT DO NOTHING`, id[:], string(w.Role), w.By, column(w.Files), request, w.Statement[:])
	}
	if request != nil {
		stopRequest(b, w.Request, lostnames.Reason(w))
	}
	return nil
}

// stopIfWithdrawalLost adds statements to b that end a new release at once, if its request
// has a lost withdrawal that the admins have not lifted. That happens, for example, when a
// restore has lost the request too, and the publisher submits it once more.
func stopIfWithdrawalLost(ctx context.Context, tx pgx.Tx, b *pgx.Batch, request attest.Digest) error {
	rows, err := tx.Query(ctx, `
		SELECT reason FROM lost_items i
		 WHERE request = $1 AND NOT EXISTS (SELECT FROM lifted_lost_items l WHERE l.id = i.id) ORDER BY leaf LIMIT 1`, request[:])
	reasons, err := collect(rows, err, pgx.RowTo[string])
	if len(reasons) > 0 {
		stopRequest(b, request, reasons[0])
	}
	return err
}

// stopRequest adds statements to b that withdraw the newest attempt at a request, and the
// earlier attempts that have not failed.
func stopRequest(b *pgx.Batch, request attest.Digest, reason string) {
	exec(b, `UPDATE request_progress SET withdrawn = true, wanted = false, open = false WHERE request = $1 AND attempts > 0`, request[:])
	exec(b, `
		UPDATE releases r
		   SET state = 'withdrawn', reason = $2, ended_at = now(), due_at = NULL, claimable_at = NULL
		  FROM openings o JOIN request_progress p ON p.request = o.request
		 WHERE o.id = r.id AND o.request = $1 AND r.state <> 'withdrawn'
		   AND (o.attempt = p.attempts OR r.state NOT IN ('conflict', 'expired'))`, request[:], attest.CleanReason("withdrawn: "+reason))
	dropWorkOfWithdrawn(b, request)
}
