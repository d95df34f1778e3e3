package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// storedRequest is the result of [storeRequest].
type storedRequest struct {
	newest      *coordinator.Release // nil if the request has none
	started     bool                 // the request is new, or was abandoned and is now revived
	withinQuota bool                 // its publisher had fewer unfinished requests than the quota
}

// storeRequest takes the publisher's lock and stores the request s. It does not enforce the
// quota. There are four cases:
//
//   - The request has a release. storeRequest returns the newest, and sets no other field.
//   - It is under way: it waits to be opened, or was withdrawn. Only its signature is
//     updated.
//   - It was abandoned before its first opening. It is revived.
//   - It is new, and is inserted.
//
// In the last two cases, storeRequest fails if the request's Git tag was moved or its files
// are missing.
//
// The table request_progress tracks each request. The flag open means that the request is
// unfinished, and wanted means that its next attempt has yet to be opened. attempts is the
// number of its openings.
func storeRequest(ctx context.Context, tx pgx.Tx, s coordinator.Submission, quota int) (stored storedRequest, _ error) {
	// Serialize the publisher's submissions, so that its limits are exact.
	if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "quota of "+s.Request.Publisher); err != nil {
		return stored, err
	}
	release, err := newestOf(ctx, tx, s.Digest)
	if err == nil {
		// The request has a release already, so no opening follows that would wait for the
		// standby database. Wait for it here.
		_, err := tx.Exec(ctx, awaitStandby)
		return storedRequest{newest: release}, err
	}
	if !errors.Is(err, pgx.ErrNoRows) {
		return stored, err
	}
	// Another replica may have opened the request since that query. wanted is then false,
	// as for an abandoned request, so check attempts too.
	var known, underWay bool
	if err := tx.QueryRow(ctx, `
		SELECT count(*) < $2, EXISTS (SELECT FROM requests WHERE digest = $3),
		       EXISTS (SELECT FROM request_progress WHERE request = $3 AND (wanted OR withdrawn OR attempts > 0))
		  FROM (SELECT FROM request_progress WHERE publisher = $1 AND open LIMIT $2) AS counted`,
		s.Request.Publisher, quota, s.Digest[:]).Scan(&stored.withinQuota, &known, &underWay); err != nil {
		return stored, err
	}
	if known {
		if err := replaceSignature(ctx, tx, s); err != nil {
			return stored, err
		}
	}
	if underWay {
		return stored, nil
	}
	if err := checkTagNotMoved(ctx, tx, s.Request); err != nil {
		return stored, err
	}
	if missing, err := missingFiles(ctx, tx, s.Files); err != nil {
		return stored, err
	} else if len(missing) > 0 {
		return stored, coordinator.MissingFiles(missing)
	}
	if known { // abandoned before its first opening
		_, err = tx.Exec(ctx, `
			UPDATE request_progress SET wanted = true, open = true, reason = '', urgent_at = NULL WHERE request = $1 AND NOT withdrawn`, s.Digest[:])
		err = errors.Join(err, notify(ctx, tx, coordinator.TopicRetry))
	} else {
		err = insertRequest(ctx, tx, s)
	}
	if err == nil && len(s.Files) > 0 {
		err = referenceFiles(ctx, tx, s)
	}
	stored.started = err == nil
	return stored, err
}

// replaceSignature replaces the envelope of a stored request with the resubmitted one,
// unless the request has been opened. The publisher may have a new key, and rebuilders
// would refuse a task with the old signature.
func replaceSignature(ctx context.Context, tx pgx.Tx, s coordinator.Submission) error {
	encoded, err := s.Envelope.Encode()
	if err != nil {
		return err
	}
	// [Writer.Open] locks the same row, so no opening can come between the check and the update.
	_, err = tx.Exec(ctx, `
		WITH unopened AS (SELECT request FROM request_progress WHERE request = $1 AND attempts = 0 FOR NO KEY UPDATE)
		UPDATE requests SET envelope = $2 WHERE digest = (SELECT request FROM unopened) AND envelope <> $2`, s.Digest[:], encoded)
	return err
}

func insertRequest(ctx context.Context, tx pgx.Tx, s coordinator.Submission) error {
	encoded, err := s.Envelope.Encode()
	if err != nil {
		return err
	}
	b := &pgx.Batch{}
	r := s.Request
	gitSource, gitCommit := gitColumns(r)
	exec(b, `
		INSERT INTO requests (digest, envelope, publisher, suite, source, version, architecture, claimed, claim_public, build, git_source, git_commit)
		VALUES ($1::bytea, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)`,
		s.Digest[:], encoded, r.Publisher, r.Suite, r.Source, r.Version, r.Architecture, !r.Claim.IsZero(), r.ClaimPublic, r.Recipe.Parameters["build"],
		gitSource, gitCommit)
	if s.Claim != nil {
		if err := insertClaim(b, s.Digest, *s.Claim); err != nil {
			return err
		}
	}
	exec(b, `INSERT INTO request_progress (request, publisher) VALUES ($1::bytea, $2)`, s.Digest[:], r.Publisher)
	// No notification is needed, because the submitting coordinator opens or queues the
	// request itself. If it crashes first, Unopened returns the request.
	return send(ctx, tx, b)
}

// Unopened returns up to limit requests whose next attempt is due to be opened, oldest
// first, and the number of each attempt. It omits queued and paused requests. It also omits
// a first attempt until the request is older than minAge, because the submitting
// coordinator normally opens it at once.
func (w *Writer) Unopened(ctx context.Context, limit int, minAge time.Duration) ([]coordinator.Submission, []int, error) {
	rows, err := w.pool.Query(ctx, selectSubmission+`
		 WHERE p.wanted AND NOT p.paused AND (p.next_at IS NULL OR p.next_at <= clock_timestamp()) AND `+notQueued+`
		   AND (p.attempts > 0 OR q.stored_at <= clock_timestamp() - $2::interval) ORDER BY q.stored_at LIMIT $1`, limit, minAge)
	submissions, attempts, err := collectSubmissions(rows, err)
	return submissions, attempts, wrap("reading requests that wait for an attempt", err)
}

// selectSubmission is the start of a query for the columns that [collectSubmissions]
// expects.
const selectSubmission = `
	SELECT q.digest, q.envelope, p.attempts + 1, c.salt, c.set_digest, c.files
	  FROM request_progress p JOIN requests q ON q.digest = p.request LEFT JOIN claims c ON c.request = p.request `

// collectSubmissions reads the rows of selectSubmission: requests, and the numbers of their next attempts.
func collectSubmissions(rows pgx.Rows, err error) ([]coordinator.Submission, []int, error) {
	var attempts []int
	submissions, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.Submission, error) {
		var s coordinator.Submission
		var claim storedClaim
		var attempt int
		if err := row.Scan(digest{&s.Digest}, asEnvelope(&s.Envelope), &attempt, digest{&claim.salt}, digest{&claim.set}, &claim.files); err != nil {
			return s, err
		}
		attempts = append(attempts, attempt)
		var err error
		if s.Claim, err = claim.parse(); err != nil {
			return s, err
		}
		s.Request, err = attest.ParseRequest(s.Envelope.Payload)
		return s, err
	})
	return submissions, attempts, err
}

// Abandon ends a request whose next attempt the policy no longer admits.
func (w *Writer) Abandon(ctx context.Context, request attest.Digest, reason string) error {
	return w.tx(ctx, "abandoning request "+request.Short(), func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `
			UPDATE request_progress SET wanted = false, open = false, reason = $2 WHERE request = $1 AND wanted`, request[:], attest.CleanReason(reason)); err != nil {
			return err
		}
		// No release has changed its state, but clients may be waiting for the next
		// attempt.
		return notify(ctx, tx, coordinator.TopicEvents)
	})
}

// referenceFiles records which uploaded files belong to the request s. They are kept while
// the request is open, and at least until the time that its latest opening has set.
func referenceFiles(ctx context.Context, tx pgx.Tx, s coordinator.Submission) error {
	digests, sizes := fileColumns(s.Files)
	b := &pgx.Batch{}
	exec(b, `
		INSERT INTO request_files (request, sha256, size) SELECT $1::bytea, u.* FROM unnest($2::bytea[], $3::bigint[]) u
		ON CONFLICT DO NOTHING`, s.Digest[:], digests, sizes)
	markNamed(b, digests, sizes)
	return send(ctx, tx, b)
}

// EarlierFiles returns the files of the newest stored request that has the same publisher,
// suite, source, version and architecture as r, and whose files include all of sources. It
// does not protect the files from being deleted.
func (w *Writer) EarlierFiles(ctx context.Context, r attest.Request, sources []attest.Source) ([]bus.RepositoryFile, error) {
	digests := make([][]byte, len(sources))
	for i := range sources {
		digests[i] = sources[i].SHA256[:]
	}
	rows, err := w.pool.Query(ctx, `
		SELECT f.sha256, f.size FROM request_files f
		 WHERE f.request = (
		       SELECT q.digest FROM requests q
		        WHERE q.suite = $1 AND q.source = $2 AND q.version = $3 AND q.architecture = $4 AND q.publisher = $5
		          AND NOT EXISTS (SELECT FROM unnest($6::bytea[]) AS s (sha256)
		                           WHERE NOT EXISTS (SELECT FROM request_files n WHERE n.request = q.digest AND n.sha256 = s.sha256))
		        ORDER BY q.stored_at DESC LIMIT 1)`,
		r.Suite, r.Source, r.Version, r.Architecture, r.Publisher, digests)
	files, err := collect(rows, err, scanFile)
	return files, wrap("looking for the files of an earlier request", err)
}
