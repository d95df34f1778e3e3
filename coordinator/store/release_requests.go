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

// Submit stores a request, or finds what came of it before. quota bounds how
// many requests of one publisher are open; repeating a known one costs nothing.
// The error is a coordinator.MissingFiles if files of a new one are not there, and a
// conflict of the bus if its version is open or decided with another Git commit.
// It does not wait for the disk, so that one publisher's requests wait for each
// other only a moment: the opening that follows takes it to the disk, and before
// that nobody was told anything.
func (w *Writer) Submit(ctx context.Context, s coordinator.Submission, quota int) (newest *coordinator.Release, created bool, err error) {
	err = w.txAsync(ctx, "storing release request", func(tx pgx.Tx) error {
		stored, err := storeRequest(ctx, tx, s, quota)
		newest, created = stored.newest, stored.created
		// The publisher would upload missing files in vain.
		if _, missing := errors.AsType[coordinator.MissingFiles](err); (stored.started || missing) && !stored.withinQuota {
			return coordinator.ErrQuota
		}
		return err
	})
	if err != nil {
		return nil, false, err
	}
	return newest, created, nil
}

// storedRequest is what [storeRequest] has found or done.
type storedRequest struct {
	newest      *coordinator.Release // nil if the request has none
	created     bool                 // the request is new
	started     bool                 // it is new, or it was given up and is wanted again
	withinQuota bool                 // its publisher had fewer unfinished requests than the quota
}

// storeRequest takes the publisher's lock, and stores a request unless it is under way.
func storeRequest(ctx context.Context, tx pgx.Tx, s coordinator.Submission, quota int) (stored storedRequest, _ error) {
	// Serialises one publisher's submissions, so that its limits are exact.
	if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "quota of "+s.Request.Publisher); err != nil {
		return stored, err
	}
	release, err := newestOf(ctx, tx, s.Digest)
	if err == nil {
		_, err := tx.Exec(ctx, awaitStandby) // no opening follows that would wait
		return storedRequest{newest: release}, err
	}
	if !errors.Is(err, pgx.ErrNoRows) {
		return stored, err
	}
	// Another replica may have opened it since that query. Its row then looks as if it was given up.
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
	if known { // given up before it was ever opened
		_, err = tx.Exec(ctx, `
			UPDATE request_progress SET wanted = true, open = true, reason = '', urgent_at = NULL WHERE request = $1 AND NOT withdrawn`, s.Digest[:])
		err = errors.Join(err, notify(ctx, tx, coordinator.TopicRetry))
	} else {
		err = insertRequest(ctx, tx, s)
	}
	if err == nil && len(s.Files) > 0 {
		err = referenceFiles(ctx, tx, s)
	}
	stored.created = err == nil && !known
	stored.started = err == nil
	return stored, err
}

// replaceSignature gives a stored request the signature with which it was submitted again, unless the request
// has been opened. Its publisher may have a new key, and rebuilders would refuse a task with the old signature.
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
	// No notification: whoever submits opens the first attempt right away. After
	// a crash in between, the next look at what is wanted does.
	return send(ctx, tx, b)
}

// Unopened returns requests whose next attempt must be opened, with the number
// of that attempt. Whoever submits a request opens its first attempt right away,
// so that one is left out until the request was stored for as long as fresh.
// Requests in the queue are left out too.
func (w *Writer) Unopened(ctx context.Context, limit int, fresh time.Duration) ([]coordinator.Submission, []int, error) {
	rows, err := w.pool.Query(ctx, selectSubmission+`
		 WHERE p.wanted AND NOT p.paused AND (p.next_at IS NULL OR p.next_at <= clock_timestamp()) AND `+notQueued+`
		   AND (p.attempts > 0 OR q.stored_at <= clock_timestamp() - $2::interval) ORDER BY q.stored_at LIMIT $1`, limit, fresh)
	submissions, attempts, err := collectSubmissions(rows, err)
	return submissions, attempts, wrap("reading requests that wait for an attempt", err)
}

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
		// No state changed, but whoever waits for a next attempt waits in vain now.
		return notify(ctx, tx, coordinator.TopicEvents)
	})
}

// referenceFiles stores which files belong to a release request. They stay while it is open,
// and after each opening until the time that the opening gives.
func referenceFiles(ctx context.Context, tx pgx.Tx, s coordinator.Submission) error {
	digests, sizes := fileColumns(s.Files)
	b := &pgx.Batch{}
	exec(b, `
		INSERT INTO request_files (request, sha256, size) SELECT $1::bytea, u.* FROM unnest($2::bytea[], $3::bigint[]) u
		ON CONFLICT DO NOTHING`, s.Digest[:], digests, sizes)
	markNamed(b, digests, sizes)
	return send(ctx, tx, b)
}

// EarlierFiles returns the files of the newest request of the same publisher for the same
// release that has these sources among them. They may not be kept any more.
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
