package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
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

// gitColumns returns the values of git_source and git_commit, which are empty for a request
// that is not from Git.
func gitColumns(r attest.Request) (source, commit string) {
	from, ok := r.Recipe.Git()
	if !ok {
		return "", ""
	}
	return policy.NormalName(r.Source), from.Commit
}

// otherCommit is a request of the same source that names another commit.
type otherCommit struct {
	version, commit string
	release         attest.Digest // its decided release, or else its newest; zero if none is opened yet
	decided         bool
}

// checkTagNotMoved returns a [bus.KindConflict] error if r is from Git, and the same
// version is already open or decided with another commit. Its lock lasts until the
// transaction ends, so two coordinators cannot accept different commits concurrently. A
// request that has ended must pass this check again before it is revived.
func checkTagNotMoved(ctx context.Context, tx pgx.Tx, r attest.Request) error {
	source, commit := gitColumns(r)
	if source == "" {
		return nil
	}
	if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "commits of "+r.Suite+" "+source); err != nil {
		return err
	}
	// Use one statement, so that a release that is decided concurrently is seen either as
	// open or as decided.
	rows, err := tx.Query(ctx, `
		SELECT q.version, q.git_commit, shown.id, coalesce(shown.decided, false)
		  FROM requests q JOIN request_progress p ON p.request = q.digest
		  LEFT JOIN LATERAL (
		       SELECT o.id, r.decided_at IS NOT NULL AS decided FROM openings o JOIN releases r ON r.id = o.id
		        WHERE o.request = q.digest ORDER BY decided DESC, o.attempt DESC LIMIT 1) shown ON true
		 WHERE q.suite = $1 AND q.git_source = $2 AND q.git_source <> '' AND q.git_commit <> $3 AND (p.open OR shown.decided)
		 ORDER BY 4 DESC, q.stored_at`, r.Suite, source, commit)
	others, err := collect(rows, err, func(row pgx.CollectableRow) (o otherCommit, err error) {
		err = row.Scan(&o.version, &o.commit, digest{&o.release}, &o.decided)
		return o, err
	})
	for _, o := range others {
		// Different spellings of a version, such as 1.2.0-rc.1 and 1.2rc1, count as the
		// same.
		if pkgname.SamePythonVersion(o.version, r.Version) {
			return bus.Errorf(bus.KindConflict, "the tag was moved: version %s is now commit %.64s, but %s", r.Version, commit, o.explain())
		}
	}
	return err
}

// explain describes the conflict with o, and how to resolve it.
func (o otherCommit) explain() string {
	switch {
	case o.decided: // its file names stay taken, so a withdrawal would not help
		return fmt.Sprintf("release %v has decided commit %.64s; tag a new version", o.release, o.commit)
	case o.release.IsZero():
		return fmt.Sprintf("a release of commit %.64s is being opened or is queued; tag a new version, or withdraw it; reprosign list --state queued shows its id", o.commit)
	}
	return fmt.Sprintf("release %v is open with commit %.64s; tag a new version, or first run reprosign withdraw for that release", o.release, o.commit)
}

// storedClaim holds the columns of a claim, the digests of the publisher's own build.
// Rebuilders see only a salted digest of the claim, so that they cannot copy it. A
// storedClaim is zero if the request has no claim.
type storedClaim struct {
	salt, set attest.Digest
	files     []byte // NULL if the claim covers all files of the build, so that set suffices
}

// parse returns the claim, or nil if there is none.
func (s storedClaim) parse() (*attest.Claim, error) {
	if s.set.IsZero() {
		return nil, nil //nolint:nilnil // most requests claim nothing
	}
	c := &attest.Claim{Salt: s.salt, Set: s.set}
	if s.files != nil {
		files, err := attest.ParseArtifacts(s.files)
		if err != nil {
			return nil, fmt.Errorf("claimed files: %w", err)
		}
		c.Files = &files
	}
	return c, nil
}

// insertClaim adds a statement to b that stores the request's claim c.
func insertClaim(b *pgx.Batch, request attest.Digest, c attest.Claim) error {
	var files []byte
	if c.Files != nil {
		var err error
		if files, err = c.Files.Encode(); err != nil {
			return fmt.Errorf("claimed files: %w", err)
		}
	}
	exec(b, `INSERT INTO claims (request, salt, set_digest, files) VALUES ($1::bytea, $2::bytea, $3::bytea, $4)`,
		request[:], c.Salt[:], c.Set[:], files)
	return nil
}

// EarlierClaim implements [coordinator.Store]. It returns the stored claim whose
// salted digest is r.Claim, from a request with the same suite, source, version,
// architecture and publisher as r. The query computes the salted digest of each candidate,
// which is cheap because there are few.
func (w *Writer) EarlierClaim(ctx context.Context, r attest.Request) (*attest.Claim, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT c.salt, c.set_digest, c.files
		  FROM requests q JOIN claims c ON c.request = q.digest
		 WHERE q.suite = $1 AND q.source = $2 AND q.version = $3 AND q.architecture = $4 AND q.publisher = $5
		   AND sha256(c.salt || c.set_digest) = $6 LIMIT 1`,
		r.Suite, r.Source, r.Version, r.Architecture, r.Publisher, r.Claim[:])
	if err != nil {
		return nil, wrap("looking for an earlier claim", err)
	}
	claim, err := pgx.CollectExactlyOneRow(rows, func(row pgx.CollectableRow) (*attest.Claim, error) {
		var c storedClaim
		if err := row.Scan(digest{&c.salt}, digest{&c.set}, &c.files); err != nil {
			return nil, err
		}
		return c.parse()
	})
	return claim, wrap("looking for an earlier claim", err)
}

// querier is a pool or a transaction.
type querier interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
}

// Open stores the release r with its opening (the coordinator's signed statement that
// starts it) and log entry, and queues its tasks for publication to the rebuilders. A
// release is one attempt at a publisher's request.
//
// Open returns [coordinator.ErrSuperseded] if there is a newer policy than the opening's.
// Otherwise, opening the same release again changes nothing. It returns
// [coordinator.ErrTooLate] if the request was withdrawn after an earlier attempt, and
// [coordinator.ErrExists] if the request already has another opening with the same sequence
// number. If the request was withdrawn before its first attempt, the release is stored as
// withdrawn.
func (w *Writer) Open(ctx context.Context, r coordinator.NewRelease) error {
	encoded, err := r.Envelope.Encode()
	if err != nil {
		return err
	}
	o := r.Opening
	// The column attempt holds the sequence number, which counts all openings of a request.
	// The signed attempt number can be lower (see CountedAttempt), and goes into the column
	// counted.
	o.Attempt = cmp.Or(r.Number, o.Attempt)
	rebuilders, operators := make([]string, len(r.Invited)), make([]string, len(r.Invited))
	for i, v := range r.Invited {
		rebuilders[i], operators[i] = v.Rebuilder, v.Operator
	}
	return w.tx(ctx, "opening release "+r.ID.Short(), func(tx pgx.Tx) error {
		// Take the policy lock, so that AddPolicy cannot miss this release when it
		// schedules the open releases for expiry. Rebuilders would refuse a release that it
		// missed, which would then stay open until its deadline.
		if held, err := holdPolicy(ctx, tx); err != nil {
			return err
		} else if held.serial > o.PolicySerial {
			return coordinator.ErrSuperseded
		}
		// Serialize the openings of one version, so that each sees the earlier releases of
		// that version that it replaces. Only Open takes this lock, and it does so before
		// locking any row, so it cannot cause a deadlock.
		if _, err := tx.Exec(ctx, `
			SELECT pg_advisory_xact_lock(hashtextextended(concat_ws(' ', 'tries of', source, version, architecture), 0))
			  FROM requests WHERE digest = $1`, o.Request[:]); err != nil {
			return err
		}
		// Lock the request. attempts is the number of its openings so far, so the new
		// opening must have the sequence number attempts+1.
		var attempts int
		var withdrawn, stored bool
		var reason string
		if err := tx.QueryRow(ctx, `
			SELECT attempts, withdrawn, reason, EXISTS (SELECT FROM openings WHERE id = $2)
			  FROM request_progress WHERE request = $1 FOR UPDATE`, o.Request[:], r.ID[:]).Scan(&attempts, &withdrawn, &reason, &stored); err != nil {
			return err
		}
		switch {
		case stored:
			return nil
		case withdrawn && attempts > 0:
			return coordinator.ErrTooLate
		case o.Attempt <= attempts:
			return coordinator.ErrExists
		case o.Attempt != attempts+1:
			return fmt.Errorf("attempt %d after %d attempts", o.Attempt, attempts)
		}
		// The zero digest means that the entry is under no release's embargo.
		leaf, err := appendEntry(ctx, tx, r.Entry, attest.Digest{})
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO openings (id, request, attempt, suite, policy, policy_serial, envelope, leaf, rebuilders, operators,
			                      operator_count, threshold, retries, opened_at, deadline, counted)
			VALUES ($1::bytea, $2::bytea, $3, $4, $5::bytea, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16)`,
			r.ID[:], o.Request[:], o.Attempt, r.Suite, o.Policy[:], o.PolicySerial, encoded, leaf, rebuilders, operators,
			r.Operators, r.Threshold, r.Retries, o.Opened.Time(), o.Deadline.Time(), r.Opening.Attempt)
		exec(b, `INSERT INTO releases (id, reason, due_at) VALUES ($1::bytea, $2, $3)`, r.ID[:], r.Reason, r.Due.Time())
		exec(b, `UPDATE request_progress SET attempts = $2, wanted = false, paused = false WHERE request = $1`, o.Request[:], o.Attempt)
		exec(b, `UPDATE request_files SET until = $2 WHERE request = $1`, o.Request[:], r.FilesUntil.Time())
		if withdrawn { // withdrawn while queued; see WithdrawRequest
			stopRequest(b, o.Request, reason)
		}
		// Also end the release if a restore has lost a withdrawal of its request.
		if err := stopIfWithdrawalLost(ctx, tx, b, o.Request); err != nil {
			return err
		}
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicTasks, coordinator.TopicOutbox)
	})
}

// CountedAttempt returns the attempt number to sign in the request's opening with the given
// sequence number. The two numbers can differ, because an attempt that ended with its
// policy can be excused, and then does not count toward the limit on attempts; the column
// excused names such an attempt. The previous opening, sequence-1, must exist.
func (w *Writer) CountedAttempt(ctx context.Context, request attest.Digest, sequence int) (counted int, err error) {
	err = w.pool.QueryRow(ctx, `
		SELECT COALESCE(o.counted, o.attempt) + CASE WHEN p.excused = o.attempt THEN 0 ELSE 1 END
		  FROM openings o JOIN request_progress p ON p.request = o.request
		 WHERE o.request = $1 AND o.attempt = $2`, request[:], sequence-1).Scan(&counted)
	return counted, wrap("counting the attempts at request "+request.Short(), err)
}

const selectRelease = `
	SELECT o.id, o.request, o.attempt, r.state, r.reason, o.envelope, q.envelope, o.opened_at, o.deadline, r.closed_at IS NOT NULL
	  FROM openings o JOIN releases r ON r.id = o.id JOIN requests q ON q.digest = o.request `

func scanRelease(row pgx.CollectableRow) (*coordinator.Release, error) {
	var r coordinator.Release
	err := row.Scan(digest{&r.ID}, digest{&r.Request}, &r.Attempt, &r.State, &r.Reason,
		asEnvelope(&r.Opening), asEnvelope(&r.Body), timestamp{&r.Opened}, timestamp{&r.Deadline}, &r.Closed)
	return &r, err
}

// newestOf returns the newest release of a request, or [pgx.ErrNoRows] if it has none.
func newestOf(ctx context.Context, q querier, request attest.Digest) (*coordinator.Release, error) {
	rows, err := q.Query(ctx, selectRelease+`WHERE o.request = $1 ORDER BY o.attempt DESC LIMIT 1`, request[:])
	if err != nil {
		return nil, err
	}
	return pgx.CollectExactlyOneRow(rows, scanRelease)
}

// Release returns a release by id.
func (w *Writer) Release(ctx context.Context, id attest.Digest) (*coordinator.Release, error) {
	what := "reading release " + id.Short()
	found, err := confirmedRows(ctx, w, what, scanRelease, selectRelease+`WHERE o.id = $1`, id[:])
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, wrap(what, pgx.ErrNoRows)
	}
	return found[0], nil
}

// UnpublishedTasks returns up to limit releases whose tasks are not published on the bus
// yet, oldest first. It includes only releases in the state building or held.
func (w *Writer) UnpublishedTasks(ctx context.Context, limit int) ([]*coordinator.Release, error) {
	return confirmedRows(ctx, w, "reading unpublished tasks", scanRelease, selectRelease+`
		WHERE r.announced_at IS NULL AND r.state IN ('building', 'held') ORDER BY o.opened_at, o.id LIMIT $1`, limit)
}

// TasksPublished records that the tasks of releases have been published.
func (w *Writer) TasksPublished(ctx context.Context, releases []attest.Digest) error {
	return w.txAsync(ctx, "marking tasks as published", func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		// Lock the rows in the order of their IDs, to avoid deadlocks.
		exec(b, `SELECT FROM releases WHERE id = ANY($1) ORDER BY id FOR NO KEY UPDATE`, column(releases))
		exec(b, `UPDATE releases SET announced_at = now() WHERE id = ANY($1) AND announced_at IS NULL`, column(releases))
		return send(ctx, tx, b)
	})
}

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
