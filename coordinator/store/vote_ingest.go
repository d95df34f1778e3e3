package store

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Ingest processes rebuilders' statements, and returns the disposition of each: whether it
// was counted, stored without counting, or refused. It uses one transaction with three
// steps:
//
//  1. Lock the releases that the statements are about, in the order of their ids.
//  2. Read the stored votes of these releases. This is a separate SQL statement, so its
//     snapshot contains every vote that was committed before the locks were acquired.
//  3. Decide the disposition of each statement, and write all rows together.
//
// If the transaction read the votes before it had the locks, or in the same SQL statement,
// it could miss a quorum: the transactions of the last two voters would not see each
// other's votes.
func (w *Writer) Ingest(ctx context.Context, batch []coordinator.Incoming) ([]coordinator.Disposition, error) {
	if len(batch) == 0 {
		return nil, nil
	}
	ids := releasesOf(batch)
	var dispositions []coordinator.Disposition
	err := w.tx(ctx, "storing statements", func(tx pgx.Tx) error {
		ballots, now, err := lockBallots(ctx, tx, ids)
		if err != nil {
			return err
		}
		writes := newIngestWrites(now)
		dispositions = make([]coordinator.Disposition, len(batch))
		for i, in := range batch {
			dispositions[i] = writes.addStatement(ballots[in.Rebuild.Release], in)
		}
		writes.scheduleEvaluations(ballots)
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

// lockBallots locks the releases in ids, and returns a [ballot] for each: the release with
// all statements about it, as of the time of the lock. The result has no entry for an
// unknown release. lockBallots also returns the database's time.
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
	// The query has no ORDER BY, because sorting would take the database longer than reading.
	b.Queue(`
		SELECT release, digest, rebuilder, operator, set_digest, disposition, vote
		  FROM statements WHERE release = ANY($1)`, column(ids)).Query(func(rows pgx.Rows) error {
		var release attest.Digest
		for rows.Next() {
			var s statement
			if err := rows.Scan(digest{&release}, digest{&s.digest}, &s.rebuilder, &s.operator, digest{&s.set},
				&s.disposition, &s.isFirstVote); err != nil {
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

// statementColumns are the columns of the table statements, in the order in which [ingestWrites.write] copies
// them.
var statementColumns = []string{
	"digest", "release", "rebuilder", "operator", "outcome", "set_digest", "isolation", "disposition", "received_at", "vote",
	"payload", "keyid", "signature",
}

// ingestWrites collects the rows that a batch of statements adds to each table.
type ingestWrites struct {
	now time.Time

	statements [][]any // rows of statementColumns

	// lists holds the artifact lists of the new votes, by the digest of the set.
	lists map[attest.Digest]artifactList

	// These parallel slices hold new equivocations: two different votes of one operator on
	// one release. firsts and seconds are the digests of the two votes.
	equivocationReleases, firsts, seconds         [][]byte
	equivocationOperators, equivocationRebuilders []string

	due map[attest.Digest]time.Time // when open releases are to be evaluated
}

// artifactList is an artifact list with the intermediate SHA-512 state ([attest.State]) of
// each artifact.
type artifactList struct {
	artifacts attest.Artifacts
	states    []attest.State
}

func newIngestWrites(now time.Time) *ingestWrites {
	return &ingestWrites{now: now, lists: map[attest.Digest]artifactList{}, due: map[attest.Digest]time.Time{}}
}

// addStatement decides the disposition of the statement in, and collects the rows to write
// for it. k is the ballot of its release, or nil if the release is unknown.
func (w *ingestWrites) addStatement(k *ballot, in coordinator.Incoming) coordinator.Disposition {
	if k == nil {
		return coordinator.UnknownRelease
	}
	s := statement{
		digest: in.Statement, rebuilder: in.Rebuild.Rebuilder, set: in.Rebuild.Set,
	}
	alreadyStored, contradicted := k.place(&s, w.now)
	if alreadyStored || !isStored(s.disposition) {
		return s.disposition
	}
	w.statements = append(w.statements, []any{
		s.digest[:], k.release[:], s.rebuilder, s.operator, string(in.Rebuild.Outcome), nullable(s.set),
		string(in.Rebuild.Isolation), string(s.disposition), w.now, s.isFirstVote,
		in.Envelope.Payload, in.Envelope.Signatures[0].KeyID, in.Envelope.Signatures[0].Sig,
	})
	if !s.set.IsZero() {
		w.lists[s.set] = artifactList{in.Artifacts, in.States}
	}
	if !contradicted.IsZero() {
		w.equivocationReleases = append(w.equivocationReleases, k.release[:])
		w.equivocationOperators = append(w.equivocationOperators, s.operator)
		w.equivocationRebuilders = append(w.equivocationRebuilders, s.rebuilder)
		w.firsts = append(w.firsts, contradicted[:])
		w.seconds = append(w.seconds, s.digest[:])
	}
	if k.open {
		w.due[k.release] = w.now.Add(evaluationDelay)
	}
	return s.disposition
}

// isStored reports whether the store keeps a statement with this disposition.
func isStored(d coordinator.Disposition) bool {
	return d == coordinator.Counted || d == coordinator.Late || d == coordinator.Contradicts
}

// evaluationDelay is how long the evaluation waits after a statement that cannot decide its release, so that
// several statements are evaluated together.
const evaluationDelay = 500 * time.Millisecond

// scheduleEvaluations makes a release due at once if enough operators have answered. It never postpones an
// evaluation that is already scheduled.
func (w *ingestWrites) scheduleEvaluations(ballots map[attest.Digest]*ballot) {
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

// write stores everything that the batch has collected.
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
			w.equivocationReleases, w.equivocationOperators, w.equivocationRebuilders, w.firsts, w.seconds)
		// Storing an equivocation changes no release's state, so it needs its own
		// notification. The coordinator must log it once the release's digests are no
		// longer secret.
		exec(b, `SELECT pg_notify($1, $2)`, channel, string(coordinator.TopicEvents))
	}
	w.writeDue(b)
	return send(ctx, tx, b)
}

// writeLists adds a statement to b that stores the artifact lists that are not stored yet.
// It inserts them in the order of their digests, so that two writers with the same lists
// cannot deadlock.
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
		encoded[i], err = l.artifacts.Encode()
		if err != nil {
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

// writeDue adds statements to b that move the evaluations of open releases to an earlier
// time. A late statement about a closed release needs nothing here, because a trigger
// schedules the update of its explanation.
func (w *ingestWrites) writeDue(b *pgx.Batch) {
	if len(w.due) == 0 {
		return
	}
	var ids [][]byte
	var at []time.Time
	for id, due := range w.due {
		ids = append(ids, id[:])
		at = append(at, due)
	}
	exec(b, `
		UPDATE releases r SET due_at = u.at FROM unnest($1::bytea[], $2::timestamptz[]) AS u (id, at) WHERE r.id = u.id`, ids, at)
	exec(b, `SELECT pg_notify($1, $2)`, channel, string(coordinator.TopicEvaluate))
}

// envelopesOf returns the envelopes of the statements with the given digests, in that
// order.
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
		out[i] = found[d]
		if out[i] == nil {
			return nil, errMissing("statement", d)
		}
	}
	return out, nil
}

// scanStatement reads a row with digest, payload, keyid and signature. It returns the
// statement's envelope, and stores the digest in d.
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
