package store

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Reader reads what is public. It works with the dashboard's role, which can
// see the views of the schema public_face and nothing else: the embargo is
// applied there, not here. It is safe for concurrent use.
type Reader struct {
	pool     *pgxpool.Pool
	watch    *watch
	timeouts timeouts
	thefts   atomic.Pointer[thefts]
}

var _ coordinator.StatusReader = (*Reader)(nil)

// OpenReader returns a reader on a migrated database, which may be a replica.
// It connects in the background; the error is about dsn alone.
func OpenReader(ctx context.Context, dsn string) (*Reader, error) {
	return openReader(ctx, dsn, readerTimeouts)
}

func openReader(ctx context.Context, dsn string, p timeouts) (*Reader, error) {
	pool, watch, err := openWatched(ctx, dsn, settings{
		role: readerRole, searchPath: publicSchema, name: "reprosign-reader",
		connections: readerConnections, timeouts: p, readOnly: true,
	})
	if err != nil {
		return nil, err
	}
	return &Reader{pool: pool, watch: watch, timeouts: p}, nil
}

// Close ends all connections. It waits for those in use.
func (r *Reader) Close() {
	r.watch.stop()
	r.pool.Close()
}

const selectView = `
	SELECT id, request, attempt, attempts, newest, suite, source, version, architecture, publisher, state, final, ` + reasonWithPause + `,
	       policy_serial, policy, threshold, operators, blind, claimed, opened_at, deadline, decided_at, logged_at, signed_at, ended_at,
	       decision, COALESCE(log_index, -1), COALESCE(tree_size, 0), COALESCE(withdrawn, ''), has_evidence, embargo_over, code,
	       COALESCE((SELECT diagnosis FROM diagnoses WHERE release = id), '{}')
	  FROM releases `

func scanView(row pgx.CollectableRow) (*coordinator.View, error) {
	v := &coordinator.View{}
	if err := row.Scan(digest{&v.Release}, digest{&v.Request}, &v.Attempt, &v.Attempts, digest{&v.Newest}, &v.Suite, &v.Source, &v.Version,
		&v.Architecture, &v.Publisher, &v.State, &v.Final, &v.Reason, &v.PolicySerial, digest{&v.Policy}, &v.Threshold, &v.Operators,
		&v.Blind, &v.Claimed, timestamp{&v.Opened}, timestamp{&v.Deadline}, timestamp{&v.DecidedAt}, timestamp{&v.LoggedAt}, timestamp{&v.SignedAt}, timestamp{&v.EndedAt},
		digest{&v.Decision}, &v.LogIndex, &v.TreeSize, &v.Withdrawn, &v.HasEvidence, &v.Disclosed, &v.Code, &v.Diagnosis); err != nil {
		return nil, err
	}
	return v, nil
}

// View returns all that may be known of a release.
func (r *Reader) View(ctx context.Context, release attest.Digest) (*coordinator.View, error) {
	var view *coordinator.View
	// One snapshot, so that votes, artifacts and state belong together.
	err := pgx.BeginTxFunc(ctx, r.pool, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, selectView+`WHERE id = $1`, release[:])
		if err != nil {
			return err
		}
		if view, err = pgx.CollectExactlyOneRow(rows, scanView); err != nil {
			return err
		}
		if view.Votes, err = votesOf(ctx, tx, release); err != nil {
			return err
		}
		if err := showWithdrawn(ctx, tx, view); err != nil {
			return err
		}
		if err := r.showStolen(ctx, tx, view); err != nil {
			return err
		}
		view.Artifacts, err = artifactsOf(ctx, tx, release)
		return err
	})
	return view, wrap("reading release "+release.Short(), err)
}

func votesOf(ctx context.Context, q querier, release attest.Digest) ([]coordinator.VoteView, error) {
	rows, err := q.Query(ctx, `SELECT rebuilder, operator, class, statement, set_digest, at, cause FROM votes WHERE release = $1 ORDER BY rebuilder`, release[:])
	return collect(rows, err, func(row pgx.CollectableRow) (coordinator.VoteView, error) {
		var vote coordinator.VoteView
		err := row.Scan(&vote.Rebuilder, &vote.Operator, &vote.View, digest{&vote.Statement}, digest{&vote.Set}, timestamp{&vote.At}, &vote.Cause)
		return vote, err
	})
}

func artifactsOf(ctx context.Context, q querier, release attest.Digest) ([]coordinator.ArtifactView, error) {
	rows, err := q.Query(ctx, `
		SELECT a.name, a.kind, a.size, a.sha256, a.sha512, s.certificate, s.kind, s.signature, s.release, s.made_at
		  FROM artifacts a LEFT JOIN signatures s ON s.sha512 = a.sha512 AND s.kind = 'detached-binary'
		 WHERE a.release = $1 ORDER BY a.position, s.certificate, s.kind`, release[:])
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var out []coordinator.ArtifactView
	for rows.Next() {
		var a coordinator.ArtifactView
		var s coordinator.SignatureView
		var sha512 []byte
		var certificate, kind *string
		if err := rows.Scan(&a.Name, &a.Kind, &a.Size, digest{&a.SHA256}, &sha512, &certificate, &kind, &s.Signature,
			digest{&s.Release}, timestamp{&s.At}); err != nil {
			return nil, err
		}
		if copy(a.SHA512[:], sha512) != len(a.SHA512) {
			return nil, fmt.Errorf("SHA-512 of %d bytes in the database", len(sha512))
		}
		if len(out) == 0 || out[len(out)-1].Name != a.Name {
			out = append(out, a)
		}
		if certificate != nil && kind != nil {
			s.Certificate = *certificate
			s.Kind = attest.SignatureKind(*kind)
			last := &out[len(out)-1]
			last.Signatures = append(last.Signatures, s)
		}
	}
	return out, rows.Err()
}

// NewestOf returns the newest release of a request.
func (r *Reader) NewestOf(ctx context.Context, request attest.Digest) (attest.Digest, error) {
	return r.queryDigest(ctx, "looking for the newest release of request "+request.Short(),
		`SELECT id FROM releases WHERE request = $1 ORDER BY attempt DESC LIMIT 1`, request[:])
}

// NewestOfSource returns the release of a source that was opened last.
func (r *Reader) NewestOfSource(ctx context.Context, source string) (attest.Digest, error) {
	return r.queryDigest(ctx, "looking for the newest release of a source", `SELECT id FROM openings_in_turn WHERE source = $1 ORDER BY turn DESC LIMIT 1`, source)
}

// ByArtifact returns the release that decides the standing of an artifact with this SHA-256: the
// newest signed one of the suite, version and publisher that had it first. It returns a withdrawn or
// expired release only if all are. A release that needed a stolen key gives way to the release
// that has confirmed the artifact.
func (r *Reader) ByArtifact(ctx context.Context, sha256 attest.Digest) (attest.Digest, error) {
	const doing = "looking for an artifact"
	release, err := r.queryDigest(ctx, doing, `SELECT release FROM artifacts a WHERE sha256 = $1 ORDER BY `+bestFirst+` LIMIT 1`, sha256[:])
	if err != nil {
		return release, err
	}
	release, err = r.decidingRelease(ctx, release, sha256)
	return release, wrap(doing, err)
}

// ReleasesWith returns at most limit releases whose logged decision holds a file with this SHA-512,
// newest first, without their votes and artifacts. Unless suite is empty, they are of that suite.
func (r *Reader) ReleasesWith(ctx context.Context, file attest.Digest512, suite string, limit int) ([]*coordinator.View, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT release FROM artifacts WHERE sha512 = $1 AND ($2 = '' OR suite = $2) ORDER BY log_index DESC LIMIT $3`, file[:], suite, limit)
	ids, err := collect(rows, err, scanDigest)
	if err != nil || len(ids) == 0 {
		return nil, wrap("looking for a file by its SHA-512", err)
	}
	return r.ReleasesOf(ctx, ids)
}

func (r *Reader) queryDigest(ctx context.Context, what, sql string, args ...any) (attest.Digest, error) {
	var d attest.Digest
	err := r.pool.QueryRow(ctx, sql, args...).Scan(digest{&d})
	return d, wrap(what, err)
}

// Evidence returns a signed release's bundle.
func (r *Reader) Evidence(ctx context.Context, release attest.Digest) ([]byte, error) {
	return r.queryBytes(ctx, "reading the evidence of release "+release.Short(), `SELECT bundle FROM evidence WHERE release = $1`, release[:])
}

func (r *Reader) queryBytes(ctx context.Context, what, sql string, args ...any) ([]byte, error) {
	var b []byte
	err := r.pool.QueryRow(ctx, sql, args...).Scan(&b)
	return b, wrap(what, err)
}
