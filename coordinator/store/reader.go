package store

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// Reader provides read-only access to public data. It uses the dashboard's database role,
// which can see only the views of the schema public_face. These views enforce the embargo
// (a release's digests are secret until its decision is logged or its last attempt ends),
// so the Go code does not. A Reader is safe for concurrent use.
type Reader struct {
	pool     *pgxpool.Pool
	watch    *watch
	timeouts timeouts
	// thefts caches which releases needed a key that the policy declares stolen.
	thefts atomic.Pointer[thefts]
}

var _ coordinator.Reader = (*Reader)(nil)

// OpenReader returns a Reader for a migrated database, which may be a replica. It connects
// in the background, so an error means that dsn is invalid.
func OpenReader(ctx context.Context, dsn string) (*Reader, error) {
	return openReader(ctx, dsn, readerTimeouts)
}

func openReader(ctx context.Context, dsn string, limits timeouts) (*Reader, error) {
	pool, watch, err := openWatched(ctx, dsn, settings{
		role: readerRole, searchPath: publicSchema, name: "reprosign-reader",
		connections: readerConnections, timeouts: limits, readOnly: true,
	})
	if err != nil {
		return nil, err
	}
	return &Reader{pool: pool, watch: watch, timeouts: limits}, nil
}

// Close closes all connections. It waits until those in use are released.
func (r *Reader) Close() {
	r.watch.stop()
	r.pool.Close()
}

// selectView is the start of a query for the columns that [scanView] expects.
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

// View returns the public data of a release, including its votes and artifacts.
func (r *Reader) View(ctx context.Context, release attest.Digest) (*coordinator.View, error) {
	var view *coordinator.View
	// Use one snapshot, so that the votes, artifacts and state are consistent.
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

// artifactsOf returns the public artifacts of a release, each with its detached signatures.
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

// ByArtifact returns the release that determines the status of the artifact with the given
// SHA-256. It starts from the first release in the log that has the artifact, preferring
// releases that are neither withdrawn nor expired. [Reader.decidingRelease] then picks the
// best release with the same suite, source, version and publisher, normally the newest
// signed one. If that one needed a stolen key, a release of its suite that confirms the
// artifact takes its place.
func (r *Reader) ByArtifact(ctx context.Context, sha256 attest.Digest) (attest.Digest, error) {
	const doing = "looking for an artifact"
	release, err := r.queryDigest(ctx, doing, `SELECT release FROM artifacts a WHERE sha256 = $1 ORDER BY `+bestFirst+` LIMIT 1`, sha256[:])
	if err != nil {
		return release, err
	}
	release, err = r.decidingRelease(ctx, release, sha256)
	return release, wrap(doing, err)
}

// ReleasesWith returns up to limit releases whose logged decision includes the file with
// the given SHA-512, newest first, without their votes and artifacts. A non-empty suite
// restricts the result to that suite.
func (r *Reader) ReleasesWith(ctx context.Context, file attest.Digest512, suite string, limit int) ([]*coordinator.View, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT release FROM artifacts WHERE sha512 = $1 AND ($2 = '' OR suite = $2) ORDER BY log_index DESC LIMIT $3`, file[:], suite, limit)
	ids, err := collect(rows, err, scanDigest)
	if err != nil || len(ids) == 0 {
		return nil, wrap("looking for a file by its SHA-512", err)
	}
	return r.ReleasesOf(ctx, ids)
}

// queryDigest runs a query that returns one digest. what describes the query in errors.
func (r *Reader) queryDigest(ctx context.Context, what, sql string, args ...any) (attest.Digest, error) {
	var d attest.Digest
	err := r.pool.QueryRow(ctx, sql, args...).Scan(digest{&d})
	return d, wrap(what, err)
}

// Evidence returns the evidence bundle of a signed release.
func (r *Reader) Evidence(ctx context.Context, release attest.Digest) ([]byte, error) {
	return r.queryBytes(ctx, "reading the evidence of release "+release.Short(), `SELECT bundle FROM evidence WHERE release = $1`, release[:])
}

// queryBytes runs a query that returns one byte string. what describes the query in errors.
func (r *Reader) queryBytes(ctx context.Context, what, sql string, args ...any) ([]byte, error) {
	var b []byte
	err := r.pool.QueryRow(ctx, sql, args...).Scan(&b)
	return b, wrap(what, err)
}

// isWithdrawn is the SQL condition that the release of the artifact a is withdrawn, or has
// a file that a withdrawal covers; compare [showWithdrawn].
const isWithdrawn = `(EXISTS (SELECT FROM withdrawn_files w WHERE w.release = a.release)
	OR (SELECT r.state = 'withdrawn' FROM releases r WHERE r.id = a.release))`

// bestFirst is an ORDER BY list for artifacts (alias a) with the same bytes. Artifacts of
// withdrawn releases come last, and those of expired releases before them. Within each
// group, the earliest in the log comes first.
const bestFirst = isWithdrawn + `, (SELECT l.state = 'expired' FROM listing l WHERE l.id = a.release), log_index`

// showWithdrawn updates views with the effects of withdrawals, and of lifts, with which the
// admins cancel a withdrawal. A withdrawal that covers files also affects other releases
// with the same files; a publisher's withdrawal affects only that publisher's releases.
//
// It sets WithdrawnFile. The state or the reason of a view changes in three cases:
//
//   - The release is logged or signed, and has a covered file. It is shown as withdrawn
//     until the withdrawal is lifted, although its stored state does not change.
//   - Its stored state is withdrawn, and the withdrawal was lifted. It stays withdrawn, but
//     its reason mentions the lift.
//   - Its stored state is withdrawn, and after a lift one of its files is covered again.
//     Its reason then describes the withdrawal that is in force.
func showWithdrawn(ctx context.Context, q querier, views ...*coordinator.View) error {
	ids := make([]attest.Digest, len(views))
	for i, v := range views {
		ids[i] = v.Release
	}
	rows, err := q.Query(ctx, `
		SELECT DISTINCT ON (release) release, name, role, author, source, version, reason
		  FROM withdrawn_files WHERE release = ANY($1) ORDER BY release, stored_at DESC, position`, column(ids))
	found, err := collect(rows, err, scanCovered)
	if err != nil {
		return err
	}
	inForce := make(map[attest.Digest]covered, len(found))
	for _, c := range found {
		inForce[c.release] = c
	}
	rows, err = q.Query(ctx, `
		SELECT DISTINCT ON (release) release, reason
		  FROM lifted_withdrawals WHERE release = ANY($1) ORDER BY release, stored_at DESC`, column(ids))
	if err != nil {
		return err
	}
	lifted := map[attest.Digest]string{}
	var release attest.Digest
	var why string
	if _, err := pgx.ForEachRow(rows, []any{digest{&release}, &why}, func() error {
		lifted[release] = why
		return nil
	}); err != nil {
		return err
	}
	for _, v := range views {
		c, isCovered := inForce[v.Release]
		if isCovered {
			v.WithdrawnFile = c.String()
		}
		why, isLifted := lifted[v.Release]
		switch {
		case isCovered && (v.State == bus.StateLogged || v.State == bus.StateSigned),
			isCovered && isLifted && v.State == bus.StateWithdrawn: // lifted, and then withdrawn again
			v.State = bus.StateWithdrawn
			v.Final = true
			v.Withdrawn = c.String()
			v.Reason = c.String()
		case isLifted && v.State == bus.StateWithdrawn:
			suffix := "; the admins lifted this, its files may be signed in new releases: " + why
			v.Withdrawn, v.Reason = v.Withdrawn+suffix, v.Reason+suffix
		}
		if v.State == bus.StateWithdrawn { // the reason is free text
			v.Code = policy.ReasonCode{Kind: policy.ReasonOther}
		}
	}
	return nil
}

// FileWithdrawals returns up to limit withdrawals that name a file and are not lifted,
// newest first. If file is not zero, it returns just the withdrawals of the file with that
// digest.
func (r *Reader) FileWithdrawals(ctx context.Context, file attest.Digest, limit int) ([]coordinator.FileWithdrawal, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT sha256, author, reason, log_index FROM file_withdrawals WHERE $1 OR sha256 = $2 ORDER BY log_index DESC LIMIT $3`, file.IsZero(), file[:], limit)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.FileWithdrawal, error) {
		var w coordinator.FileWithdrawal
		err := row.Scan(digest{&w.SHA256}, &w.By, &w.Reason, &w.LogIndex)
		return w, err
	})
	return found, wrap("listing withdrawn files", err)
}

// decidingRelease returns the release that currently determines the status of file, which
// several releases may have built. first is the earliest of them in the log, with withdrawn
// and expired releases sorted last ([bestFirst]).
//
// A publisher submits a source again to replace its votes or signatures, so the newest
// signed release counts. It must have the same suite, source, version and publisher as
// first. Another suite has other keys, a later version may merely share the file, and
// another publisher must not take over the file's page by building the same bytes.
//
// If that release needed a stolen key and another release of its suite has confirmed the
// file, decidingRelease returns the confirming release.
func (r *Reader) decidingRelease(ctx context.Context, first, file attest.Digest) (attest.Digest, error) {
	// Prefer signed releases, then logged but unsigned ones, then expired ones, and
	// withdrawn ones last.
	newest, err := r.queryDigest(ctx, "looking for the newest release with a file", `
		SELECT release FROM artifacts a
		 WHERE sha256 = $2
		   AND (SELECT (r.suite, r.source, r.version, r.publisher) FROM releases r WHERE r.id = a.release)
		     = (SELECT (r.suite, r.source, r.version, r.publisher) FROM releases r WHERE r.id = $1)
		 ORDER BY `+isWithdrawn+`,
		          (SELECT l.state = 'expired' FROM listing l WHERE l.id = a.release),
		          (SELECT l.state = 'logged' FROM listing l WHERE l.id = a.release),
		          log_index DESC
		 LIMIT 1`, first[:], file[:])
	if err != nil {
		return first, err
	}
	return r.confirmingRelease(ctx, newest, file)
}

// Statements returns the opening of a release (the coordinator's signed statement that
// starts it), and the rebuilders' signed statements about it, ordered by digest. While the
// release's digests are secret (under embargo), the database view hides the statements, so
// none are returned.
func (r *Reader) Statements(ctx context.Context, release attest.Digest) (opening *attest.Envelope, statements []*attest.Envelope, err error) {
	doing := "reading the statements about release " + release.Short()
	encoded, err := r.queryBytes(ctx, doing, `SELECT envelope FROM openings WHERE id = $1`, release[:])
	if err != nil {
		return nil, nil, err
	}
	if opening, err = attest.ParseEnvelope(encoded); err != nil {
		return nil, nil, wrap(doing, err)
	}
	rows, err := r.pool.Query(ctx, `SELECT payload, keyid, signature FROM statements WHERE release = $1 ORDER BY digest`, release[:])
	statements, err = collect(rows, err, func(row pgx.CollectableRow) (*attest.Envelope, error) {
		e := newStatement()
		err := row.Scan(&e.Payload, &e.Signatures[0].KeyID, &e.Signatures[0].Sig)
		return e, err
	})
	return opening, statements, wrap(doing, err)
}
