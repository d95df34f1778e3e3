package store

import (
	"context"
	"crypto/sha256"
	"encoding"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// requestLifetime is how long rebuilders are asked for artifacts after a publisher's
	// last request. requestRenewal is the minimum time between two updates of that
	// request's timestamp.
	requestLifetime = `interval '30 seconds'`
	requestRenewal  = `interval '5 seconds'`
)

// RequestArtifacts implements [coordinator.Store]. A publisher can download the
// built files of a signed release, which rebuilders upload to the coordinator on demand.
// RequestArtifacts returns the state of that delivery, and records a request for the files
// that are not stored yet. It records none if the release is not signed, has a withdrawn
// file, or if the files exceed limit bytes.
func (w *Writer) RequestArtifacts(ctx context.Context, q bus.DeliveryRequest, limit int64) (d coordinator.DeliveryState, err error) {
	err = w.txAsync(ctx, "requesting the artifacts of release "+q.Release.Short(), func(tx pgx.Tx) error {
		d = coordinator.DeliveryState{}
		// The view covered_artifacts lists the artifacts that a withdrawal covers.
		err := tx.QueryRow(ctx, `
			SELECT r.state,
			       COALESCE((SELECT min(name) FROM covered_artifacts WHERE release = r.id), ''),
			       (SELECT COALESCE(sum(size), 0)::bigint FROM artifacts WHERE release = r.id AND name = ANY($2)),
			       ARRAY(SELECT DISTINCT rebuilder FROM statements WHERE release = r.id AND set_digest = r.agreed_set ORDER BY rebuilder)
			  FROM releases r WHERE r.id = $1`, q.Release[:], q.Names).Scan(&d.State, &d.Withdrawn, &d.Size, &d.Builders)
		if err != nil || d.State != bus.StateSigned || d.Withdrawn != "" || d.Size > limit {
			return err
		}
		missing, err := describeDelivery(ctx, tx, q, &d)
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `
			UPDATE delivery_copies SET used_at = now() WHERE release = $1 AND name = ANY($2) AND state = 'whole'`, q.Release[:], d.Stored); err != nil {
			return err
		}
		upserted, err := tx.Exec(ctx, `
			INSERT INTO delivery_requests AS q (release, name) SELECT $1::bytea, unnest($2::text[])
			    ON CONFLICT (release, name) DO UPDATE SET requested_at = now() WHERE q.requested_at < now() - `+requestRenewal, q.Release[:], missing)
		if err != nil || upserted.RowsAffected() == 0 {
			return err
		}
		return notify(ctx, tx, coordinator.TopicDelivery)
	})
	return d, err
}

// describeDelivery fills in d with the upload progress of the requested artifacts, and
// returns the names of those that are not completely stored. It skips empty artifacts.
func describeDelivery(ctx context.Context, tx pgx.Tx, q bus.DeliveryRequest, d *coordinator.DeliveryState) (missing []string, err error) {
	// For each artifact, the query returns whether a complete copy exists, the pieces of
	// the most advanced partial upload, whether an upload is active, and the rebuilders
	// that have failed.
	rows, err := tx.Query(ctx, `
		SELECT a.name, EXISTS (SELECT FROM agreed_copies g WHERE g.release = a.release AND g.name = a.name), u.*
		  FROM artifacts a CROSS JOIN LATERAL (
		       SELECT COALESCE(max(c.pieces) FILTER (WHERE c.state = 'partial'), 0),
		              COALESCE(bool_or(c.state = 'partial' AND c.used_at > now() - $3::interval), false),
		              array_agg(c.rebuilder) FILTER (WHERE c.state = 'failed')
		         FROM delivery_copies c WHERE c.release = a.release AND c.name = a.name AND c.sha256 = a.sha256) u
		 WHERE a.release = $1 AND a.name = ANY($2) AND a.size > 0 ORDER BY a.name`, q.Release[:], q.Names, bus.PieceTimeout)
	if err != nil {
		return nil, err
	}
	var name string
	var stored, active, anyActive bool
	var pieces int64
	var failed []string
	_, err = pgx.ForEachRow(rows, []any{&name, &stored, &pieces, &active, &failed}, func() error {
		if stored {
			d.Stored = append(d.Stored, name)
			return nil
		}
		missing, anyActive = append(missing, name), anyActive || active
		d.Uploaded += pieces * bus.MaxPiece
		// d.Asked lists the builders that have not failed to upload this artifact. If none
		// is left, the artifact is lost. Each missing artifact overwrites d.Asked, so the
		// result is for the last one by name.
		d.Asked = slices.DeleteFunc(slices.Clone(d.Builders), func(b string) bool { return slices.Contains(failed, b) })
		if len(d.Asked) == 0 {
			d.Lost = name
		}
		return nil
	})
	// While an upload is active, nobody is reported as being asked.
	if anyActive {
		d.Asked = nil
	}
	return missing, err
}

// RequestedReleases implements [coordinator.Store].
func (w *Writer) RequestedReleases(ctx context.Context) ([]attest.Digest, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT DISTINCT release FROM delivery_requests WHERE requested_at > now() - `+requestLifetime+` LIMIT $1`, bus.MaxReleasesAsked)
	releases, err := collect(rows, err, func(row pgx.CollectableRow) (d attest.Digest, err error) {
		err = row.Scan(digest{&d})
		return d, err
	})
	return releases, wrap("looking for requested artifacts", err)
}

// ArtifactPiece implements [coordinator.Store].
func (w *Writer) ArtifactPiece(ctx context.Context, p bus.ArtifactPiece) (data []byte, err error) {
	err = w.pool.QueryRow(ctx, `
		SELECT p.data FROM agreed_copies c
		  JOIN releases r ON r.id = c.release AND r.state = 'signed'
		  JOIN delivery_pieces p ON p.copy = c.id AND p.number = $5
		 WHERE c.release = $1 AND c.name = $2 AND c.sha256 = $3 AND c.size = $4
		   AND NOT EXISTS (SELECT FROM covered_artifacts WHERE release = $1 AND name = $2) LIMIT 1`,
		p.Release[:], p.Name, p.File.SHA256[:], p.File.Size, p.Number).Scan(&data)
	return data, wrap(fmt.Sprintf("reading piece %d of %s of release %s", p.Number, p.Name, p.Release.Short()), err)
}

// DropCopies implements [coordinator.Store]. It deletes the uploaded copies of
// artifacts that are no longer needed. While a release's digests are secret (under
// embargo), a complete copy is kept until it expires, regardless of limit and of other
// rebuilders' copies.
func (w *Writer) DropCopies(ctx context.Context, limit int64) error {
	const what = "removing copies of artifacts"
	// The CTE "first" has one complete copy of each agreed artifact. "kept" has the most
	// recently used of these: up to limit bytes from Git releases, and as many from the
	// rest. A copy is deleted if it is:
	//
	//   - expired, even if it is in "kept"
	//   - complete and not in "kept", once the embargo is over
	//   - failed, and older than failureRetention
	//   - partial, and either idle for partialRetention or made needless by a complete copy
	//     of the agreed artifact
	rows, err := w.pool.Query(ctx, `
		WITH first AS MATERIALIZED (SELECT DISTINCT ON (release, name) * FROM agreed_copies ORDER BY release, name, id),
		     kept AS MATERIALIZED (
		     SELECT id FROM (SELECT id, sum(size) OVER (PARTITION BY from_git ORDER BY used_at DESC, id DESC) AS so_far FROM first) f
		      WHERE so_far <= $1)
		SELECT c.id FROM delivery_copies c JOIN embargoes e ON e.release = c.release
		 WHERE c.until <= now() OR CASE c.state
		       WHEN 'whole' THEN e.over
		       WHEN 'failed' THEN c.used_at < now() - `+failureRetention+`
		       ELSE c.used_at < now() - `+partialRetention+` OR EXISTS (SELECT FROM agreed_copies g WHERE g.release = c.release AND g.name = c.name)
		       END
		EXCEPT SELECT k.id FROM kept k JOIN delivery_copies c ON c.id = k.id WHERE c.until > now()`, limit)
	unneeded, err := collect(rows, err, pgx.RowTo[int64])
	if err != nil {
		return wrap(what, err)
	}
	for _, id := range unneeded { // one at a time, because each can have gigabytes
		if err := w.txAsync(ctx, what, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, `DELETE FROM delivery_copies WHERE id = $1`, id)
			return err
		}); err != nil {
			return err
		}
	}
	_, err = w.pool.Exec(ctx, `DELETE FROM delivery_requests WHERE requested_at < now() - `+requestLifetime)
	return wrap(what, err)
}

const (
	// onSchedule is the SQL condition that the upload c, a row of delivery_copies, is
	// progressing at four pieces per second or more, with three seconds of slack. If it is
	// not, another rebuilder is asked as well, so that a slow sender cannot delay a file
	// for long.
	onSchedule = `(c.state = 'partial' AND LEAST(c.used_at, c.begun_at + c.pieces * interval '250 milliseconds') > now() - interval '3 seconds')`

	// failureRetention is how long a rebuilder is not asked again for a file that it lacked
	// or uploaded incorrectly. partialRetention is how long an interrupted upload can be
	// resumed.
	failureRetention = `interval '10 minutes'`
	partialRetention = `interval '1 hour'`
)

// NextUpload implements [coordinator.Store]. Rebuilders upload built files in
// pieces, so that publishers can download them. One rebuilder's upload of one file is
// called a copy. NextUpload returns the piece that o.Rebuilder should upload next, or nil
// if none is needed.
func (w *Writer) NextUpload(ctx context.Context, o coordinator.Offered) (next *bus.ArtifactPiece, err error) {
	err = w.txAsync(ctx, "choosing an artifact of release "+o.Release.Short()+" to upload", func(tx pgx.Tx) error {
		next = nil
		b := &pgx.Batch{}
		// The first lock makes the rebuilder's quota exact. The second prevents two
		// rebuilders from being assigned the same file concurrently.
		exec(b, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "copies of "+o.Rebuilder)
		exec(b, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "copies for "+o.Release.String())
		// If the rebuilder has reported a file as missing, mark its upload as failed.
		exec(b, `
			WITH failed AS (
			     UPDATE delivery_copies SET state = 'failed', used_at = now()
			      WHERE release = $1 AND name = $2 AND rebuilder = $3 AND state = 'partial' RETURNING id)
			DELETE FROM delivery_pieces p USING failed f WHERE p.copy = f.id`, o.Release[:], o.Missing, o.Rebuilder)
		if err := send(ctx, tx, b); err != nil {
			return err
		}
		a, err := chooseUpload(ctx, tx, o)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err == nil {
			next, err = beginCopy(ctx, tx, o, a)
		}
		return err
	})
	return next, err
}

// chooseUpload returns the next file that the rebuilder should upload, from among those in
// its own statement. It returns [pgx.ErrNoRows] if none is needed.
func chooseUpload(ctx context.Context, tx pgx.Tx, o coordinator.Offered) (a attest.Artifact, err error) {
	var state bus.State
	// After the retention period, copies are deleted. A rebuilder that still has the files
	// must not upload them again without a request.
	var withinRetention bool
	if err := tx.QueryRow(ctx, `
		SELECT r.state, o.deadline + $2::interval > now() FROM releases r JOIN openings o ON o.id = r.id WHERE r.id = $1`,
		o.Release[:], o.Keep).Scan(&state, &withinRetention); err != nil {
		return a, err
	}
	// A rebuilder that is about to exit uploads the files of a Git release without waiting
	// for a request.
	unsolicited := o.Leaving && o.FromGit && withinRetention
	switch {
	case state == bus.StateLogged || state == bus.StateSigned:
		return agreedUpload(ctx, tx, o, unsolicited)
	case unsolicited && slices.Contains([]bus.State{bus.StateBuilding, bus.StateHeld, bus.StateAgreed}, state):
		return embargoedUpload(ctx, tx, o)
	}
	return a, pgx.ErrNoRows
}

// agreedUpload returns a file of a logged release that is not stored yet, if the rebuilder
// voted for the agreed files and none of them is withdrawn. It prefers a file whose upload
// the rebuilder has begun. Unless unsolicited is true, a publisher must be waiting for the
// file, and a new upload starts only if no other upload of the file is on schedule.
func agreedUpload(ctx context.Context, tx pgx.Tx, o coordinator.Offered, unsolicited bool) (a attest.Artifact, err error) {
	// The view covered_artifacts lists withdrawn files, and agreed_copies lists complete
	// uploads that match a logged decision.
	err = tx.QueryRow(ctx, `
		SELECT a.name, a.sha256, a.size FROM artifacts a
		  LEFT JOIN delivery_copies own ON own.release = a.release AND own.name = a.name AND own.rebuilder = $2
		 WHERE a.release = $1 AND a.size > 0 AND (own.id IS NULL OR own.state = 'partial' AND own.sha256 = a.sha256 AND own.size = a.size)
		   AND a.name NOT LIKE '%/%' -- a derived value is no file
		   AND EXISTS (SELECT FROM statements s JOIN releases r ON r.id = s.release AND r.agreed_set = s.set_digest
		                WHERE s.release = $1 AND s.rebuilder = $2)
		   AND NOT EXISTS (SELECT FROM covered_artifacts WHERE release = $1)
		   AND NOT EXISTS (SELECT FROM agreed_copies g WHERE g.release = $1 AND g.name = a.name)
		   AND ($3 OR EXISTS (SELECT FROM delivery_requests q WHERE q.release = $1 AND q.name = a.name AND q.requested_at > now() - `+requestLifetime+`)
		          AND (own.id IS NOT NULL OR NOT EXISTS (
		              SELECT FROM delivery_copies c WHERE c.release = $1 AND c.name = a.name AND c.sha256 = a.sha256 AND `+onSchedule+`)))
		 ORDER BY own.id IS NULL, a.name LIMIT 1`, o.Release[:], o.Rebuilder, unsolicited).Scan(&a.Name, digest{&a.SHA256}, &a.Size)
	return a, err
}

// embargoedUpload chooses an upload while the release's digests are still secret. It
// returns a file from the rebuilder's first vote that it has not uploaded yet. It must not
// depend on other rebuilders' data: skipping a file would reveal that another rebuilder has
// built the same bytes.
func embargoedUpload(ctx context.Context, tx pgx.Tx, o coordinator.Offered) (a attest.Artifact, err error) {
	var set attest.Artifacts
	var done []string
	if err := tx.QueryRow(ctx, `
		SELECT l.list, ARRAY(SELECT name FROM delivery_copies WHERE release = $1 AND rebuilder = $2 AND state <> 'partial')
		  FROM statements s JOIN artifact_sets l ON l.digest = s.set_digest
		 WHERE s.release = $1 AND s.rebuilder = $2 ORDER BY s.received_at, s.digest LIMIT 1`, o.Release[:], o.Rebuilder).Scan(asArtifacts(&set), &done); err != nil {
		return a, err
	}
	set = set.Files()
	i := slices.IndexFunc(set, func(a attest.Artifact) bool { return a.Size > 0 && !slices.Contains(done, a.Name) })
	if i < 0 {
		return a, pgx.ErrNoRows
	}
	return set[i], nil
}

// beginCopy creates or resumes the rebuilder's copy of a, and returns the next piece to
// upload. It returns [coordinator.ErrQuota] if the rebuilder's incomplete or undecided
// copies would exceed o.Quota.
func beginCopy(ctx context.Context, tx pgx.Tx, o coordinator.Offered, a attest.Artifact) (*bus.ArtifactPiece, error) {
	var unconfirmed int64
	if err := tx.QueryRow(ctx, `
		SELECT COALESCE(sum(c.size), 0)::bigint FROM delivery_copies c
		 WHERE c.rebuilder = $1 AND c.state <> 'failed' AND (c.release, c.name) <> ($2, $3)
		   AND NOT EXISTS (SELECT FROM agreed_copies g WHERE g.id = c.id)`, o.Rebuilder, o.Release[:], a.Name).Scan(&unconfirmed); err != nil {
		return nil, err
	}
	if a.Size > o.Quota-unconfirmed {
		return nil, coordinator.ErrQuota
	}
	next := &bus.ArtifactPiece{Release: o.Release, Name: a.Name}
	err := tx.QueryRow(ctx, `
		INSERT INTO delivery_copies AS c (release, name, rebuilder, sha256, size, from_git, until)
		SELECT id, $2, $3, $4, $5, $6, GREATEST(deadline, now()) + $7::interval FROM openings WHERE id = $1
		    ON CONFLICT (release, name, rebuilder) DO UPDATE SET until = excluded.until
		RETURNING c.sha256, c.size, c.pieces`, o.Release[:], a.Name, o.Rebuilder, a.SHA256[:], a.Size, o.FromGit, o.Keep).
		Scan(digest{&next.File.SHA256}, &next.File.Size, &next.Number)
	return next, err
}

// StoreArtifactPiece implements [coordinator.Store]. wrong reports that the
// complete file has the wrong digest. Only the last piece is committed synchronously,
// because the rebuilder may exit after it. Earlier pieces that a crash loses are requested
// again.
//
// Pieces must arrive in order, and a repeated piece is ignored. StoreArtifactPiece returns
// [coordinator.ErrNotFound] if a piece is skipped, if rebuilder has no copy of the file or
// that copy has failed, or if another complete copy matches the logged decision.
func (w *Writer) StoreArtifactPiece(ctx context.Context, rebuilder string, p bus.BuildPiece) (wrong bool, err error) {
	f, last := p.File, p.Number == p.File.File.Pieces()-1
	transaction := w.txAsync
	if last {
		transaction = w.tx
	}
	err = transaction(ctx, fmt.Sprintf("storing a piece of %s of release %s", f.Name, f.Release.Short()), func(tx pgx.Tx) error {
		wrong = false
		var id int64
		var pieces int
		var hashState []byte
		err := tx.QueryRow(ctx, `
			SELECT id, pieces, hash FROM delivery_copies c
			 WHERE release = $1 AND name = $2 AND rebuilder = $3 AND sha256 = $4 AND size = $5 AND state <> 'failed' AND pieces >= $6
			   AND NOT EXISTS (SELECT FROM agreed_copies g WHERE g.release = $1 AND g.name = $2 AND g.id <> c.id)
			   FOR NO KEY UPDATE`, f.Release[:], f.Name, rebuilder, f.File.SHA256[:], f.File.Size, p.Number).Scan(&id, &pieces, &hashState)
		if err != nil || p.Number < pieces { // a duplicate piece is ignored
			return err
		}
		hashState, sum, err := continueHash(hashState, p.Data)
		if err != nil {
			return err
		}
		b := &pgx.Batch{}
		wrong = last && sum != f.File.SHA256
		if wrong {
			exec(b, `DELETE FROM delivery_pieces WHERE copy = $1`, id)
			exec(b, `UPDATE delivery_copies SET state = 'failed', used_at = now() WHERE id = $1`, id)
			return send(ctx, tx, b)
		}
		exec(b, `INSERT INTO delivery_pieces (copy, number, data) VALUES ($1, $2, $3)`, id, p.Number, p.Data)
		exec(b, `UPDATE delivery_copies SET pieces = pieces + 1, hash = $2, used_at = now() WHERE id = $1`, id, hashState)
		if last {
			exec(b, `UPDATE delivery_copies SET state = 'whole' WHERE id = $1`, id)
			exec(b, `DELETE FROM delivery_requests WHERE release = $1 AND name = $2`, f.Release[:], f.Name)
		}
		return send(ctx, tx, b)
	})
	return wrong, err
}

// continueHash adds data to a marshaled SHA-256 state, which is nil for the first piece. It
// returns the new state and the digest so far.
func continueHash(state, data []byte) (next []byte, sum attest.Digest, err error) {
	hash := sha256.New()
	saved, ok := hash.(interface {
		encoding.BinaryMarshaler
		encoding.BinaryUnmarshaler
	})
	if !ok {
		return nil, sum, errors.New("the state of SHA-256 cannot be stored")
	}
	if state != nil {
		if err := saved.UnmarshalBinary(state); err != nil {
			return nil, sum, err
		}
	}
	hash.Write(data)
	next, err = saved.MarshalBinary()
	return next, attest.Digest(hash.Sum(nil)), err
}
