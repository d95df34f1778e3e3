package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// covered is a file that a withdrawal covers, and that therefore must not be signed, with
// the details of that withdrawal.
type covered struct {
	release              attest.Digest // the release that has the file
	name, role, author   string
	source, version, why string // the withdrawn release, if any, and the reason
}

// String describes what was withdrawn, by whom and why. The reason comes last, because
// status texts are truncated.
func (c covered) String() string {
	if c.source == "" {
		return fmt.Sprintf("the file %s was withdrawn by %s %s: %s", artifactname.Short(c.name), c.role, c.author, c.why)
	}
	return fmt.Sprintf("the file %s was withdrawn by %s %s with %s %s: %s", artifactname.Short(c.name), c.role, c.author, c.source, c.version, c.why)
}

func scanCovered(row pgx.CollectableRow) (covered, error) {
	var c covered
	err := row.Scan(digest{&c.release}, &c.name, &c.role, &c.author, &c.source, &c.version, &c.why)
	return c, err
}

// coveredFiles returns one file for each release in r that has files that a withdrawal
// covers: the first by name. Only withdrawals of an admin or of the release's own publisher
// count.
func (r *reservation) coveredFiles(ctx context.Context, tx pgx.Tx) ([]covered, error) {
	c := nameColumns(r.wanted)
	// Usually no file is withdrawn, which a cheaper query can establish.
	var anyWithdrawn bool
	if err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM withdrawn_files WHERE sha256 = ANY($1))`, c.sha256s).Scan(&anyWithdrawn); err != nil || !anyWithdrawn {
		return nil, err
	}
	rows, err := tx.Query(ctx, `
		SELECT DISTINCT ON (u.release) u.release, u.name, f.role, f.author, f.source, f.version, f.reason
		  FROM unnest($1::bytea[], $2::text[], $3::bytea[]) AS u (release, name, sha256)
		  JOIN covered_files f ON f.sha256 = u.sha256
		  JOIN openings o ON o.id = u.release
		  JOIN requests q ON q.digest = o.request
		 WHERE f.role = 'admin' OR f.author = q.publisher
		 ORDER BY u.release, u.name, f.stored_at`, c.releases, c.names, c.sha256s)
	return collect(rows, err, scanCovered)
}

// endBlocked moves releases in closed to the state conflict if, since their votes closed,
// one of their files was withdrawn, or other content was decided under another spelling of
// its name. The signer would otherwise refuse them until their deadline. It returns the
// remaining releases.
func endBlocked(ctx context.Context, tx pgx.Tx, closed []coordinator.Undecided) ([]coordinator.Undecided, error) {
	r := &reservation{}
	for _, u := range closed {
		// The checks in blocked need neither the source nor the recipe.
		r.add(u.Release, u.Suite, "", attest.Recipe{}, u.Artifacts)
	}
	problems, err := r.blocked(ctx, tx)
	if err != nil || len(problems) == 0 {
		return closed, err
	}
	var remaining []coordinator.Undecided
	var ended transitions
	for _, u := range closed {
		if p, blocked := problems[u.Release]; blocked {
			// The problem is permanent, so its transition does not use the time.
			ended = append(ended, move{release: u.Release, Transition: p.transition(0)})
		} else {
			remaining = append(remaining, u)
		}
	}
	return remaining, ended.apply(ctx, tx)
}

// problem returns the permanent problem that c causes for its release.
func (c covered) problem() problem {
	return problem{name: c.name, permanent: true, withdrawn: true, why: c.String()}
}

// suspendJobs cancels the open signing jobs of release if a withdrawal covers one of its
// files, because the signer would refuse them. [Writer.Lift], which cancels withdrawals,
// reopens the jobs.
func suspendJobs(ctx context.Context, tx pgx.Tx, release attest.Digest) error {
	_, err := tx.Exec(ctx, `
		UPDATE signing_jobs SET state = 'cancelled', claimable_at = NULL, finished_at = now()
		 WHERE release = $1 AND state = 'open' AND EXISTS (SELECT FROM covered_artifacts WHERE release = $1)`, release[:])
	return err
}

// UnpublishedWithdrawal reports whether signing must wait, because the published log may
// lack an entry that the signer has to know: an admin's withdrawal of files, the lifting of
// a withdrawal, a rollback, a revocation, or an item that was lost in a restore. It looks
// for such entries from the oldest unpublished leaf on. OFFSET 0 keeps the planner from
// flattening its subquery.
//
// Publishers' withdrawals do not count, because one publisher could otherwise block all
// signing with a steady stream of them.
func (w *Writer) UnpublishedWithdrawal(ctx context.Context) (waits bool, err error) {
	err = w.pool.QueryRow(ctx, `
		WITH unpublished AS (
		       SELECT leaf FROM log_entries WHERE index >= (SELECT COALESCE(max(size), 0) FROM log_checkpoints)
		       UNION ALL SELECT min(leaf) FROM log_pending),
		     oldest AS MATERIALIZED (SELECT min(leaf) AS leaf FROM unpublished)
		SELECT EXISTS (SELECT FROM withdrawals w WHERE w.leaf >= oldest.leaf
		                  AND EXISTS (SELECT FROM withdrawn_files f WHERE f.withdrawal = w.digest AND f.role = 'admin' OFFSET 0))
		       OR EXISTS (SELECT FROM lifted_withdrawals l WHERE l.leaf >= oldest.leaf)
		       OR EXISTS (SELECT FROM rollbacks r WHERE r.leaf >= oldest.leaf)
		       OR EXISTS (SELECT FROM logged_revocations r WHERE r.leaf >= oldest.leaf)
		       OR EXISTS (SELECT FROM lost_items i WHERE i.leaf >= oldest.leaf)
		       OR EXISTS (SELECT FROM lifted_lost_items l WHERE l.leaf >= oldest.leaf)
		  FROM oldest`).Scan(&waits)
	return waits, wrap("asking whether all withdrawals are published", err)
}
