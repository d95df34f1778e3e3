package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Disputed returns the data needed to check a complaint, in which a rebuilder shows that
// the decision about a release left out its statement. The data is the release's opening,
// request and decision, and that rebuilder's statements. Disputed returns
// [coordinator.ErrNotFound] unless the decision is in the published log.
func (w *Writer) Disputed(ctx context.Context, release attest.Digest, rebuilder string) (*coordinator.Disputed, error) {
	what := "reading release " + release.Short() + " for a complaint"
	d := &coordinator.Disputed{}
	if err := w.pool.QueryRow(ctx, `
		SELECT o.envelope, q.envelope, b.envelope
		  FROM openings o
		  JOIN requests q ON q.digest = o.request
		  JOIN decisions d ON d.release = o.id
		  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		  JOIN log_entries i ON i.leaf = d.leaf
		  JOIN embargoes e ON e.release = o.id AND e.over
		 WHERE o.id = $1 AND i.index < (SELECT max(size) FROM log_checkpoints)`, release[:]).
		Scan(asEnvelope(&d.Opening), asEnvelope(&d.Request), asEnvelope(&d.Decision)); err != nil {
		return nil, wrap(what, err)
	}
	rows, err := w.pool.Query(ctx, `
		SELECT digest, payload, keyid, signature FROM statements WHERE release = $1 AND rebuilder = $2`, release[:], rebuilder)
	d.Statements, err = collect(rows, err, func(row pgx.CollectableRow) (*attest.Envelope, error) {
		return scanStatement(row, new(attest.Digest))
	})
	if err != nil {
		return nil, wrap(what, err)
	}
	return d, nil
}

// Complain stores a justified complaint with its log entry. There is at most one complaint
// for each decision and omitted statement. Complain returns the digest of the stored
// complaint, and reports whether this call created it.
func (w *Writer) Complain(ctx context.Context, c coordinator.Complaint, entry coordinator.Entry) (stored attest.Digest, created bool, err error) {
	what := "storing a complaint about release " + c.Release.Short()
	err = w.tx(ctx, what, func(tx pgx.Tx) error {
		var exists bool
		if err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM complaints WHERE decision = $1 AND statement = $2)`,
			c.Decision[:], c.Statement[:]).Scan(&exists); err != nil {
			return err
		}
		created = !exists
		if exists {
			return nil
		}
		leaf, err := appendEntry(ctx, tx, entry, attest.Digest{})
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `
			INSERT INTO complaints (decision, statement, digest, receipt, rebuilder, vote, leaf)
			VALUES ($1::bytea, $2::bytea, $3::bytea, $4::bytea, $5, $6, $7)`,
			c.Decision[:], c.Statement[:], c.Digest[:], c.Receipt[:], c.Rebuilder, c.Vote, leaf); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox)
	})
	if isUniqueViolation(err, "complaints_pkey") { // another replica was first
		created, err = false, nil
	}
	if err != nil {
		return attest.Digest{}, false, err
	}
	err = w.pool.QueryRow(ctx, `SELECT digest FROM complaints WHERE decision = $1 AND statement = $2`, c.Decision[:], c.Statement[:]).
		Scan(digest{&stored})
	return stored, created, wrap(what, err)
}

// Complaints returns the complaints about a release that are in the published log, in log
// order.
func (r *Reader) Complaints(ctx context.Context, release attest.Digest) ([]coordinator.ComplaintView, error) {
	return r.complaints(ctx, `WHERE release = $1 ORDER BY log_index`, release[:])
}

// NewestComplaints returns up to limit complaints from the published log, newest first.
func (r *Reader) NewestComplaints(ctx context.Context, limit int) ([]coordinator.ComplaintView, error) {
	return r.complaints(ctx, `ORDER BY log_index DESC LIMIT $1`, limit)
}

// complaints returns the complaints that clauses selects. clauses is the end of the SQL
// query, after the FROM clause.
func (r *Reader) complaints(ctx context.Context, clauses string, args ...any) ([]coordinator.ComplaintView, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT release, rebuilder, COALESCE(operator, ''), vote, digest, receipt, statement, log_index, stored_at FROM complaints `+clauses, args...)
	all, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.ComplaintView, error) {
		var c coordinator.ComplaintView
		err := row.Scan(digest{&c.Release}, &c.Rebuilder, &c.Operator, &c.Vote, digest{&c.Complaint}, digest{&c.Receipt}, digest{&c.Statement}, &c.LogIndex, timestamp{&c.At})
		return c, err
	})
	return all, wrap("reading complaints", err)
}
