package store

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Ingest stores statements and answers each, in one transaction of three steps:
//
//  1. lock the releases they speak of, in the order of their ids;
//  2. in later statements, and so with a snapshot that sees every vote
//     committed before the lock was got, read what is known of them;
//  3. decide here what each statement is, and write all in one go.
//
// Reading before the lock is had, or in the same statement, would lose quorums:
// the last two voters would not see each other.
func (w *Writer) Ingest(ctx context.Context, batch []coordinator.Incoming) ([]coordinator.Disposition, error) {
	if len(batch) == 0 {
		return nil, nil
	}
	ids := releasesOf(batch)
	var dispositions []coordinator.Disposition
	err := w.tx(ctx, "storing statements", func(tx pgx.Tx) error {
		known, now, err := lockBallots(ctx, tx, ids)
		if err != nil {
			return err
		}
		writes := newIngestWrites(now)
		dispositions = make([]coordinator.Disposition, len(batch))
		for i, in := range batch {
			dispositions[i] = writes.take(known[in.Rebuild.Release], in)
		}
		writes.conclude(known)
		return writes.write(ctx, tx)
	})
	if err != nil {
		return nil, err
	}
	return dispositions, nil
}

// releasesOf returns the distinct releases of a batch in the order of their ids.
func releasesOf(batch []coordinator.Incoming) []attest.Digest {
	ids := make([]attest.Digest, len(batch))
	for i, in := range batch {
		ids[i] = in.Rebuild.Release
	}
	attest.SortDigests(ids)
	return slices.Compact(ids)
}

// lockBallots locks releases and reads them with all statements on them. What
// the lock returns of a release is as current as the lock. Unknown releases are
// missing in the result.
func lockBallots(ctx context.Context, tx pgx.Tx, ids []attest.Digest) (map[attest.Digest]*ballot, time.Time, error) {
	var now time.Time
	ballots := make(map[attest.Digest]*ballot, len(ids))
	b := &pgx.Batch{}
	b.Queue(`
		SELECT r.id, r.closed_at IS NULL AND r.state IN ('building', 'held'), r.due_at, o.rebuilders, o.operators, o.threshold, o.deadline
		  FROM releases r JOIN openings o ON o.id = r.id
		 WHERE r.id = ANY($1) ORDER BY r.id FOR NO KEY UPDATE OF r`, column(ids)).Query(func(rows pgx.Rows) error {
		for rows.Next() {
			k := &ballot{}
			if err := rows.Scan(digest{&k.release}, &k.open, &k.dueAt, &k.rebuilders, &k.operatorOf, &k.threshold, &k.deadline); err != nil {
				return err
			}
			ballots[k.release] = k
		}
		return rows.Err()
	})
	b.Queue(`SELECT clock_timestamp()`).QueryRow(func(row pgx.Row) error { return row.Scan(&now) })
	// In no order, which the database would take more time for than for reading.
	b.Queue(`
		SELECT release, digest, rebuilder, operator, set_digest, disposition, vote
		  FROM statements WHERE release = ANY($1)`, column(ids)).Query(func(rows pgx.Rows) error {
		var release attest.Digest
		for rows.Next() {
			var s statement
			if err := rows.Scan(digest{&release}, digest{&s.digest}, &s.rebuilder, &s.operator, digest{&s.set},
				&s.disposition, &s.vote); err != nil {
				return err
			}
			if k := ballots[release]; k != nil {
				k.add(s)
			}
		}
		return rows.Err()
	})
	return ballots, now, send(ctx, tx, b)
}

// statementColumns are those of a row of statements, in the order in which they are copied.
var statementColumns = []string{
	"digest", "release", "rebuilder", "operator", "outcome", "set_digest", "isolation", "disposition", "received_at", "vote",
	"payload", "keyid", "signature",
}

// ingestWrites gathers what a batch adds to each table.
type ingestWrites struct {
	now time.Time

	statements [][]any // rows of statementColumns

	lists map[attest.Digest]list

	equivocationReleases, firsts, seconds        [][]byte
	equivocationOperators, equivocationRebuilder []string

	due map[attest.Digest]time.Time // when open releases are to be evaluated
}

// list is an artifact list with its states.
type list struct {
	artifacts attest.Artifacts
	states    []attest.State
}

func newIngestWrites(now time.Time) *ingestWrites {
	return &ingestWrites{now: now, lists: map[attest.Digest]list{}, due: map[attest.Digest]time.Time{}}
}

// take decides what a statement is and notes what it writes.
func (w *ingestWrites) take(k *ballot, in coordinator.Incoming) coordinator.Disposition {
	if k == nil {
		return coordinator.UnknownRelease
	}
	s := statement{
		digest: in.Statement, rebuilder: in.Rebuild.Rebuilder, set: in.Rebuild.Set,
	}
	known, contradicted := k.place(&s, w.now)
	if known || !kept(s.disposition) {
		return s.disposition
	}
	w.statements = append(w.statements, []any{
		s.digest[:], k.release[:], s.rebuilder, s.operator, string(in.Rebuild.Outcome), nullable(s.set),
		string(in.Rebuild.Isolation), string(s.disposition), w.now, s.vote,
		in.Envelope.Payload, in.Envelope.Signatures[0].KeyID, in.Envelope.Signatures[0].Sig,
	})
	if !s.set.IsZero() {
		w.lists[s.set] = list{in.Artifacts, in.States}
	}
	if !contradicted.IsZero() {
		w.equivocationReleases = append(w.equivocationReleases, k.release[:])
		w.equivocationOperators = append(w.equivocationOperators, s.operator)
		w.equivocationRebuilder = append(w.equivocationRebuilder, s.rebuilder)
		w.firsts, w.seconds = append(w.firsts, contradicted[:]), append(w.seconds, s.digest[:])
	}
	if k.open {
		w.due[k.release] = w.now.Add(gathering)
	}
	return s.disposition
}

// kept reports whether a statement of that disposition is stored.
func kept(d coordinator.Disposition) bool {
	return d == coordinator.Counted || d == coordinator.Late || d == coordinator.Contradicts
}

// gathering is how long statements that decide nothing wait for others, to be
// evaluated together.
const gathering = 500 * time.Millisecond

// conclude counts: those of the open releases that may be decided now are
// evaluated at once.
func (w *ingestWrites) conclude(ballots map[attest.Digest]*ballot) {
	for id, at := range w.due {
		k := ballots[id]
		if k.enoughAnswered() {
			at = w.now
		}
		w.due[id] = at
		if k.dueAt != nil && !at.Before(*k.dueAt) {
			delete(w.due, id)
		}
	}
}

func (w *ingestWrites) write(ctx context.Context, tx pgx.Tx) error {
	if len(w.statements) == 0 {
		return nil
	}
	if _, err := tx.CopyFrom(ctx, pgx.Identifier{"statements"}, statementColumns, pgx.CopyFromRows(w.statements)); err != nil {
		return err
	}
	b := &pgx.Batch{}
	if err := w.writeLists(b); err != nil {
		return err
	}
	if len(w.firsts) > 0 {
		exec(b, `
			INSERT INTO equivocations (release, operator, rebuilder, first, second)
			SELECT * FROM unnest($1::bytea[], $2::text[], $3::text[], $4::bytea[], $5::bytea[])`,
			w.equivocationReleases, w.equivocationOperators, w.equivocationRebuilder, w.firsts, w.seconds)
		// No state changes with it, but it is to be logged once the embargo is over.
		exec(b, `SELECT pg_notify($1, $2)`, channel, string(coordinator.TopicEvents))
	}
	w.writeDue(b)
	return send(ctx, tx, b)
}

// writeLists stores the artifact lists that no vote brought before, in the order of
// their digests, so that two writers with the same lists cannot deadlock.
func (w *ingestWrites) writeLists(b *pgx.Batch) error {
	if len(w.lists) == 0 {
		return nil
	}
	sets := make([]attest.Digest, 0, len(w.lists))
	for set := range w.lists {
		sets = append(sets, set)
	}
	attest.SortDigests(sets)
	encoded, states := make([][]byte, len(sets)), make([][]byte, len(sets))
	for i, set := range sets {
		l := w.lists[set]
		var err error
		if encoded[i], err = l.artifacts.Encode(); err != nil {
			return err
		}
		for _, s := range l.states {
			states[i] = append(states[i], s...)
		}
	}
	exec(b, `
		INSERT INTO artifact_sets (digest, list, states)
		SELECT * FROM unnest($1::bytea[], $2::bytea[], $3::bytea[]) ON CONFLICT DO NOTHING`, column(sets), encoded, states)
	return nil
}

// writeDue brings evaluations forward. Late statements are told by a trigger.
func (w *ingestWrites) writeDue(b *pgx.Batch) {
	if len(w.due) == 0 {
		return
	}
	var ids [][]byte
	var at []time.Time
	for id, due := range w.due {
		ids, at = append(ids, id[:]), append(at, due)
	}
	exec(b, `
		UPDATE releases r SET due_at = u.at FROM unnest($1::bytea[], $2::timestamptz[]) AS u (id, at) WHERE r.id = u.id`, ids, at)
	exec(b, `SELECT pg_notify($1, $2)`, channel, string(coordinator.TopicEvaluate))
}

// envelopesOf reads the sealed statements with the given digests, in that order.
func envelopesOf(ctx context.Context, q querier, digests []attest.Digest) ([]*attest.Envelope, error) {
	rows, err := q.Query(ctx, `SELECT digest, payload, keyid, signature FROM statements WHERE digest = ANY($1)`, column(digests))
	if err != nil {
		return nil, err
	}
	found := make(map[attest.Digest]*attest.Envelope, len(digests))
	for rows.Next() {
		var d attest.Digest
		e, err := scanStatement(rows, &d)
		if err != nil {
			rows.Close()
			return nil, err
		}
		found[d] = e
	}
	if err := rows.Err(); err != nil {
		return nil, err
	}
	out := make([]*attest.Envelope, len(digests))
	for i, d := range digests {
		if out[i] = found[d]; out[i] == nil {
			return nil, errMissing("statement", d)
		}
	}
	return out, nil
}

// scanStatement rebuilds an envelope, byte for byte as it came, from its digest,
// payload, keyid and signature.
func scanStatement(row pgx.Row, d *attest.Digest) (*attest.Envelope, error) {
	e := newStatement()
	if err := row.Scan(digest{d}, &e.Payload, &e.Signatures[0].KeyID, &e.Signatures[0].Sig); err != nil {
		return nil, err
	}
	return e, nil
}

// newStatement returns an envelope to scan a statement into.
func newStatement() *attest.Envelope {
	return &attest.Envelope{PayloadType: attest.StatementType, Signatures: make([]attest.Signature, 1)}
}
