package store

import (
	"context"
	"fmt"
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

// maxStatements limits the statements that one rebuilder may store about one release. An
// honest rebuilder makes one, plus a few failure reports if its machines have faults. The
// last place is reserved for a vote, so that reports cannot crowd the vote out.
const maxStatements = 16

// ballot is the in-memory state of a locked release and its statements. A statement is
// either a vote for a set of artifacts or a failure report. [Writer.Ingest] uses the ballot
// to give each new statement its disposition, which says whether the statement is stored
// and whether it counts.
type ballot struct {
	release    attest.Digest
	rebuilders []string // the invited rebuilders
	operatorOf []string // the operator of each of rebuilders
	threshold  int
	deadline   time.Time
	open       bool       // new votes still count
	dueAt      *time.Time // time of the next evaluation; nil if there is none

	statements  []statement
	equivocated []string // operators that have voted for two different sets
}

// statement is one row of the table statements.
type statement struct {
	digest      attest.Digest
	rebuilder   string
	operator    string
	set         attest.Digest // the artifact set; zero in a failure report
	disposition coordinator.Disposition
	isFirstVote bool // this is the operator's first counted vote
}

// add appends s to the ballot. If s contradicts an earlier vote of its operator, add
// records that the operator has equivocated.
func (k *ballot) add(s statement) {
	if _, contradicts := k.contradicted(s); contradicts && !slices.Contains(k.equivocated, s.operator) {
		k.equivocated = append(k.equivocated, s.operator)
	}
	k.statements = append(k.statements, s)
}

// contradicted returns an earlier statement by the operator of s that names a different
// artifact set, and reports whether there is one. It prefers the operator's counted vote.
func (k *ballot) contradicted(s statement) (before statement, ok bool) {
	if s.set.IsZero() {
		return before, false
	}
	for _, earlier := range k.statements {
		if earlier.operator == s.operator && !earlier.set.IsZero() && earlier.set != s.set && (!ok || earlier.isFirstVote) {
			before, ok = earlier, true
		}
	}
	return before, ok
}

// place sets the disposition of s, which arrived at the time now. If s is to be stored,
// place also sets its operator and isFirstVote, and adds it to the ballot. alreadyStored
// reports that s is a duplicate, which keeps its first disposition. If s is the first vote
// with which its operator contradicts itself (equivocates), contradicted is the digest of
// the earlier vote, and otherwise zero.
func (k *ballot) place(s *statement, now time.Time) (alreadyStored bool, contradicted attest.Digest) {
	fromRebuilder := 0
	for _, earlier := range k.statements {
		if earlier.digest == s.digest {
			s.disposition = earlier.disposition
			return true, contradicted
		}
		if earlier.rebuilder == s.rebuilder {
			fromRebuilder++
		}
	}
	position := slices.Index(k.rebuilders, s.rebuilder)
	if position < 0 {
		s.disposition = coordinator.NotInvited
		return false, contradicted
	}
	s.operator = k.operatorOf[position]
	isVote := !s.set.IsZero()
	switch {
	case isVote && now.After(k.deadline):
		s.disposition = coordinator.AfterDeadline
		return false, contradicted
	// The rebuilder has used all its places, or s is a report and would take the last
	// place, which is reserved for a vote.
	case fromRebuilder >= maxStatements, fromRebuilder == maxStatements-1 && !isVote:
		s.disposition = coordinator.TooMany
		return false, contradicted
	}
	s.disposition = coordinator.Counted
	// s is stored but does not count if voting has closed, or if it is a failure report
	// that comes more than ReportTime after the deadline. Reports get this extra time
	// because the deadline itself ends builds.
	if !k.open || now.After(k.deadline.Add(coordinator.ReportTime)) {
		s.disposition = coordinator.Late
	}
	// Report only the operator's first contradiction. After voting has closed, a
	// contradiction is still reported, but s keeps the disposition Late.
	if earlier, contradicts := k.contradicted(*s); contradicts {
		if !slices.Contains(k.equivocated, s.operator) {
			contradicted = earlier.digest
		}
		if k.open {
			s.disposition = coordinator.Contradicts
		}
	}
	hasVoted := slices.ContainsFunc(k.statements, func(earlier statement) bool { return earlier.isFirstVote && earlier.operator == s.operator })
	s.isFirstVote = isVote && !hasVoted && s.disposition == coordinator.Counted
	k.add(*s)
	return false, contradicted
}

// enoughAnswered reports whether at least threshold operators have made a statement. It is
// only a hint to evaluate the release without the usual delay; policy.Evaluate alone
// decides.
func (k *ballot) enoughAnswered() bool {
	answered := map[string]bool{}
	for _, s := range k.statements {
		answered[s.operator] = true
	}
	return len(answered) >= k.threshold
}

// errMissing returns the error for a row that must exist but does not.
func errMissing(what string, d attest.Digest) error {
	return fmt.Errorf("%s %s is missing in the database: restore it from a backup or a mirror", what, d)
}

// Reject stores the coordinator's signed rejections of rebuilders' statements. An element
// without an Envelope has no signed rejection, for example because its sender is not a
// rebuilder, and is stored in the table dead_letters instead. Reject is idempotent.
func (w *Writer) Reject(ctx context.Context, rejected []coordinator.Rejected) error {
	return w.tx(ctx, "storing rejections", func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		for _, r := range rejected {
			if r.Envelope == nil {
				exec(b, `
					INSERT INTO dead_letters (digest, subject, code, reason, size)
					VALUES ($1::bytea, $2, $3, $4, $5) ON CONFLICT DO NOTHING`,
					r.Statement[:], r.Subject, string(r.Code), r.Reason, r.Size)
				continue
			}
			encoded, err := r.Envelope.Encode()
			if err != nil {
				return err
			}
			exec(b, `
				INSERT INTO rejections (rebuilder, statement, code, reason, envelope)
				VALUES ($1, $2::bytea, $3, $4, $5) ON CONFLICT DO NOTHING`,
				r.Rebuilder, r.Statement[:], string(r.Code), r.Reason, encoded)
		}
		return send(ctx, tx, b)
	})
}

// Statements returns the dispositions (such as counted or late) of rebuilder's stored
// statements among digests, and the signed rejections of the rejected ones. A statement
// that was first rejected and later accepted appears in both results.
func (w *Writer) Statements(ctx context.Context, rebuilder string, digests []attest.Digest) (map[attest.Digest]coordinator.Disposition, []*attest.Envelope, error) {
	stored := map[attest.Digest]coordinator.Disposition{}
	var rejections []*attest.Envelope
	err := w.txConfirmed(ctx, "reading the status of statements", func(tx pgx.Tx) (bool, error) {
		clear(stored)
		rows, err := tx.Query(ctx, `SELECT digest, disposition FROM statements WHERE digest = ANY($1) AND rebuilder = $2`, column(digests), rebuilder)
		if err != nil {
			return false, err
		}
		var d attest.Digest
		var disposition coordinator.Disposition
		if _, err := pgx.ForEachRow(rows, []any{digest{&d}, &disposition}, func() error {
			stored[d] = disposition
			return nil
		}); err != nil {
			return false, err
		}
		rows, err = tx.Query(ctx, `SELECT envelope FROM rejections WHERE rebuilder = $1 AND statement = ANY($2)`, rebuilder, column(digests))
		rejections, err = collect(rows, err, scanEnvelope)
		return len(stored)+len(rejections) > 0, err
	})
	if err != nil {
		return nil, nil, err
	}
	return stored, rejections, nil
}

// UnloggedEquivocations returns up to limit proofs of equivocation that have no log entry
// yet. Such a proof is two different votes of one operator on one release. The votes
// contain the release's digests, so releases whose digests are still secret (under embargo)
// are skipped.
//
// The query finds the few unlogged proofs first, to avoid evaluating the view embargoes for
// all releases.
func (w *Writer) UnloggedEquivocations(ctx context.Context, limit int) ([]coordinator.Equivocation, error) {
	const doing = "reading unlogged equivocations"
	rows, err := w.pool.Query(ctx, `
		WITH unlogged AS MATERIALIZED ( -- few or none; the view over all releases must not be read first
		    SELECT x.release, x.operator, x.first, x.second, x.recorded_at FROM equivocations x
		     WHERE NOT EXISTS (SELECT FROM logged_equivocations l WHERE l.release = x.release AND l.operator = x.operator))
		SELECT u.release, u.operator, u.first, u.second FROM unlogged u
		 WHERE (SELECT e.over FROM embargoes e WHERE e.release = u.release)
		 ORDER BY u.recorded_at LIMIT $1`, limit)
	var statements []attest.Digest
	out, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.Equivocation, error) {
		var x coordinator.Equivocation
		var first, second attest.Digest
		err := row.Scan(digest{&x.Release}, &x.Operator, digest{&first}, digest{&second})
		statements = append(statements, first, second)
		return x, err
	})
	if err != nil || len(out) == 0 {
		return nil, wrap(doing, err)
	}
	envelopes, err := envelopesOf(ctx, w.pool, statements) // statements never change, so no transaction is needed
	if err != nil {
		return nil, wrap(doing, err)
	}
	for i := range out {
		out[i].First, out[i].Second = envelopes[2*i], envelopes[2*i+1]
	}
	return out, nil
}

// LogEquivocation stores the log entry of the proof e. It returns [coordinator.ErrExists]
// if the proof is already logged.
func (w *Writer) LogEquivocation(ctx context.Context, e coordinator.Equivocation, entry coordinator.Entry) error {
	err := w.tx(ctx, "logging an equivocation", func(tx pgx.Tx) error {
		leaf, err := appendEntry(ctx, tx, entry, e.Release)
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `INSERT INTO logged_equivocations (release, operator, leaf) VALUES ($1::bytea, $2, $3)`,
			e.Release[:], e.Operator, leaf); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicOutbox)
	})
	if isUniqueViolation(err, "logged_equivocations_pkey") {
		return coordinator.ErrExists
	}
	return err
}
