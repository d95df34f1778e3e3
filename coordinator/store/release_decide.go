package store

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// ClaimUndecided leases up to limit releases whose set of votes is closed, so that the
// caller can ask the signer to decide them. It takes the releases that have been due
// longest, and no other worker gets a release until its lease ends.
//
// A release that can no longer be signed, for example because one of its files was
// withdrawn, is moved to the state conflict and not returned; see [endBlocked].
func (w *Writer) ClaimUndecided(ctx context.Context, limit int, lease time.Duration) ([]coordinator.Undecided, error) {
	var out []coordinator.Undecided
	err := w.txConfirmed(ctx, "leasing undecided releases", func(tx pgx.Tx) (bool, error) {
		out = nil
		rows, err := tx.Query(ctx, `
			WITH u AS MATERIALIZED (
			       SELECT id FROM releases WHERE claimable_at <= `+asOf+`
			        ORDER BY claimable_at LIMIT $1 FOR NO KEY UPDATE SKIP LOCKED)
			UPDATE releases r SET claimable_at = clock_timestamp() + $2, fence = r.fence + 1
			  FROM u WHERE r.id = u.id
			RETURNING r.id`, limit, lease)
		ids, err := collect(rows, err, scanDigest)
		if err != nil {
			return false, err
		}
		if len(ids) == 0 {
			return false, nil
		}
		attest.SortDigests(ids)
		out, err = loadUndecided(ctx, tx, ids)
		if err == nil {
			out, err = endBlocked(ctx, tx, out)
		}
		return len(out) > 0, err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// pendingDecision is a decision that is about to be stored, with the details of its release.
type pendingDecision struct {
	coordinator.Decision

	suite, source string
	artifacts     attest.Artifacts
}

// Decide stores decisions with their log entries and the certificates that are to sign, and
// returns the releases whose decisions it refused. A decision that is already stored stays
// unchanged, and does not count as refused. If a decision's policy has ended, the decision
// is refused, and its release expires so that it can be retried under the next policy.
func (w *Writer) Decide(ctx context.Context, decisions []coordinator.Decision) ([]attest.Digest, error) {
	var refused []attest.Digest
	err := w.tx(ctx, "storing decisions", func(tx pgx.Tx) error {
		refused = nil
		held, err := holdPolicy(ctx, tx)
		if err != nil {
			return err
		}
		// Each of the next three steps passes on the decisions that can still be stored
		// (due), and returns the releases whose decisions it refuses. The second and third
		// step also end those releases.
		due, late, err := lockDecidable(ctx, tx, decisions)
		if err != nil {
			return err
		}
		due, ended, err := expireIfPolicyEnded(ctx, tx, held, due)
		if err != nil {
			return err
		}
		due, conflicting, err := bindNames(ctx, tx, due)
		if err != nil {
			return err
		}
		refused = slices.Concat(late, ended, conflicting)
		return storeDecisions(ctx, tx, due)
	})
	if err != nil {
		return nil, err
	}
	return refused, nil
}

// lockDecidable locks the releases, and returns the decisions that can still be stored. It refuses a decision
// that comes too late, because the lease was lost or the release was withdrawn or has ended.
func lockDecidable(ctx context.Context, tx pgx.Tx, decisions []coordinator.Decision) (due []pendingDecision, refused []attest.Digest, err error) {
	ids, sets := make([]attest.Digest, len(decisions)), make([]attest.Digest, len(decisions))
	for i, d := range decisions {
		ids[i], sets[i] = d.Release, d.Decision.Set
	}
	type row struct {
		pendingDecision

		fence          int64
		awaitsDecision bool
		set            attest.Digest
	}
	locked := make(map[attest.Digest]*row, len(ids))
	lists := make(map[attest.Digest]attest.Artifacts, len(ids))
	b := &pgx.Batch{}
	b.Queue(`
		SELECT r.id, r.fence, r.claimable_at IS NOT NULL, r.agreed_set, o.suite, q.source
		  FROM releases r JOIN openings o ON o.id = r.id JOIN requests q ON q.digest = o.request
		 WHERE r.id = ANY($1) ORDER BY r.id FOR NO KEY UPDATE OF r`, column(ids)).Query(func(rows pgx.Rows) error {
		for rows.Next() {
			var id attest.Digest
			r := &row{}
			if err := rows.Scan(digest{&id}, &r.fence, &r.awaitsDecision, digest{&r.set}, &r.suite, &r.source); err != nil {
				return err
			}
			locked[id] = r
		}
		return rows.Err()
	})
	queueLists(b, column(sets), lists)
	if err := send(ctx, tx, b); err != nil {
		return nil, nil, err
	}
	var late []coordinator.Decision
	for _, d := range decisions {
		r := locked[d.Release]
		// Set the decision aside if its release is unknown, no longer awaits a decision,
		// has been leased again (each lease changes the fence), or has agreed on other
		// files.
		if r == nil || !r.awaitsDecision || r.fence != d.Fence || r.set != d.Decision.Set {
			late = append(late, d)
			continue
		}
		r.Decision = d
		r.artifacts = lists[r.set]
		if r.artifacts == nil {
			return nil, nil, errMissing("artifact list", r.set)
		}
		due = append(due, r.pendingDecision)
	}
	// A decision that was set aside is not refused if an earlier call has stored it.
	refused, err = releasesWithUnstoredDecision(ctx, tx, late)
	return due, refused, err
}

// expireIfPolicyEnded expires the releases whose policy has ended, and returns the other decisions.
func expireIfPolicyEnded(ctx context.Context, tx pgx.Tx, held heldPolicy, due []pendingDecision) (timely []pendingDecision, refused []attest.Digest, err error) {
	var ended transitions
	for _, v := range due {
		reason := held.endReason(v.Decision.Decision.PolicySerial, v.Expires)
		if reason == "" {
			timely = append(timely, v)
			continue
		}
		refused = append(refused, v.Release)
		ended = append(ended, move{release: v.Release, Transition: coordinator.Transition{
			State: bus.StateExpired, Reason: reason, ReasonCode: policy.ReasonCode{Kind: policy.ReasonOther}, Retry: true, PolicyEnded: true,
		}})
	}
	return timely, refused, ended.apply(ctx, tx)
}

// releasesWithUnstoredDecision returns the releases of the decisions that the database does not contain.
func releasesWithUnstoredDecision(ctx context.Context, tx pgx.Tx, decisions []coordinator.Decision) ([]attest.Digest, error) {
	if len(decisions) == 0 {
		return nil, nil
	}
	digests := make([]attest.Digest, len(decisions))
	for i, d := range decisions {
		digests[i] = d.Envelope.Digest()
	}
	rows, err := tx.Query(ctx, `SELECT digest FROM decisions WHERE digest = ANY($1)`, column(digests))
	stored, err := collect(rows, err, scanDigest)
	if err != nil {
		return nil, err
	}
	var releases []attest.Digest
	for i, d := range decisions {
		if !slices.Contains(stored, digests[i]) {
			releases = append(releases, d.Release)
		}
	}
	return releases, nil
}

// bindNames permanently assigns each file name in the decisions to its content, so that a
// suite never signs two different files under one name. Until now the names were only
// reserved. If a release has lost the reservation of a name to other content, it can never
// be decided, so its state becomes conflict.
func bindNames(ctx context.Context, tx pgx.Tx, due []pendingDecision) (bound []pendingDecision, refused []attest.Digest, err error) {
	r := &reservation{}
	for _, v := range due {
		r.add(v.Release, v.suite, v.source, attest.Recipe{}, v.artifacts)
	}
	problems, err := r.confirm(ctx, tx)
	if err != nil {
		return nil, nil, err
	}
	var lost transitions
	for _, v := range due {
		p, ok := problems[v.Release]
		if !ok {
			bound = append(bound, v)
			continue
		}
		// Treat the conflict as permanent, even if the other content has only reserved the
		// name. The transition then ignores its time argument.
		p.permanent = true
		refused = append(refused, v.Release)
		lost = append(lost, move{release: v.Release, Transition: p.transition(0)})
	}
	// Bind the names of all releases except the refused ones.
	c := nameColumns(r.wanted)
	if _, err := tx.Exec(ctx, `
		UPDATE names n SET bound = true
		  FROM unnest($1::text[], $2::text[], $3::bytea[], $4::text[], $5::bytea[]) AS u (suite, name, sha256, source, release)
		 WHERE n.suite = u.suite AND n.name = u.name AND n.sha256 = u.sha256 AND n.source = u.source AND NOT n.bound
		   AND u.release <> ALL ($6::bytea[])`,
		c.suites, c.names, c.sha256s, c.sources, c.releases, column(refused)); err != nil {
		return nil, nil, err
	}
	return bound, refused, lost.apply(ctx, tx)
}

// storeDecisions writes decisions, their log entries and their artifacts. The caller has locked the releases
// and bound their file names.
func storeDecisions(ctx context.Context, tx pgx.Tx, due []pendingDecision) error {
	if len(due) == 0 {
		return nil
	}
	entries := make([]coordinator.Entry, len(due))
	for i, v := range due {
		entries[i] = v.Entry
	}
	// The zero digest means that the entries are under no release's embargo.
	leaves, err := appendEntries(ctx, tx, entries, attest.Digest{})
	if err != nil {
		return err
	}
	releases, rows := make([][]byte, len(due)), make([][]any, len(due))
	for i, v := range due {
		d, body := v.Envelope.Digest(), translog.BodyDigest(v.Envelope)
		certificates := append([]string{}, v.Certificates...) // a nil slice would be stored as NULL
		releases[i] = v.Release[:]
		rows[i] = []any{v.Release[:], d[:], v.Decision.Decision.Set[:], body[:], leaves[i], certificates}
	}
	if _, err := tx.CopyFrom(ctx, pgx.Identifier{"decisions"},
		[]string{"release", "digest", "set_digest", "body", "leaf", "certificates"}, pgx.CopyFromRows(rows)); err != nil {
		return err
	}
	b := &pgx.Batch{}
	queueArtifacts(b, due)
	queueToleratedDissent(b, releases)
	exec(b, `
		UPDATE releases SET state = 'agreed', reason = 'decided, waiting for the log', decided_at = now(), claimable_at = NULL
		 WHERE id = ANY($1)`, releases)
	exec(b, `
		UPDATE request_progress p SET open = false, wanted = false FROM openings o
		 WHERE o.id = ANY($1) AND p.request = o.request AND p.attempts = o.attempt`, releases)
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	return notify(ctx, tx, coordinator.TopicOutbox)
}

// queueToleratedDissent adds a statement to b that records the votes for other files than
// the decided ones, which the policy has tolerated. They go into the same table as dissent
// that arrives after the decision, which a trigger records, so that reports do not depend
// on the order of the votes.
func queueToleratedDissent(b *pgx.Batch, releases [][]byte) {
	exec(b, `
		INSERT INTO late_dissent (release, rebuilder, operator, at)
		SELECT s.release, s.rebuilder, s.operator, min(s.received_at)
		  FROM statements s JOIN releases r ON r.id = s.release
		 WHERE s.release = ANY($1) AND s.set_digest <> r.agreed_set
		 GROUP BY s.release, s.rebuilder, s.operator
		    ON CONFLICT DO NOTHING`, releases)
}

// queueArtifacts adds a statement to b that stores the artifacts of the decided releases.
func queueArtifacts(b *pgx.Batch, due []pendingDecision) {
	var releases, sha256s, sha512s [][]byte
	var positions []int16
	var suites, sources, names, kinds []string
	var sizes []int64
	for i := range due {
		v := &due[i]
		for at := range v.artifacts {
			a := &v.artifacts[at]
			releases = append(releases, v.Release[:])
			positions = append(positions, int16(at))
			suites = append(suites, v.suite)
			sources = append(sources, v.source)
			names = append(names, a.Name)
			kinds = append(kinds, a.Kind)
			sizes = append(sizes, a.Size)
			sha256s = append(sha256s, a.SHA256[:])
			sha512s = append(sha512s, a.SHA512[:])
		}
	}
	exec(b, `
		INSERT INTO artifacts (release, position, suite, source, name, kind, size, sha256, sha512)
		SELECT * FROM unnest($1::bytea[], $2::smallint[], $3::text[], $4::text[], $5::text[], $6::text[], $7::bigint[], $8::bytea[], $9::bytea[])`,
		releases, positions, suites, sources, names, kinds, sizes, sha256s, sha512s)
}

// isSuperseded is an SQL condition that is true if there is a newer policy than the policy of release $1.
const isSuperseded = `EXISTS (SELECT FROM openings o JOIN policies p ON p.serial > o.policy_serial WHERE o.id = $1)`

// Postpone moves the end of a release's lease to retryAt. If reason is empty, the release
// keeps its previous reason. It returns [coordinator.ErrFenced] if the lease is already
// lost.
func (w *Writer) Postpone(ctx context.Context, release attest.Digest, fence int64, reason string, retryAt time.Time) error {
	if reason != "" {
		reason = attest.CleanReason(reason)
	}
	return w.txAsync(ctx, "moving the end of the lease of release "+release.Short(), func(tx pgx.Tx) error {
		return fenced(tx.QueryRow(ctx, `
			UPDATE releases SET reason = COALESCE(NULLIF($3, ''), reason), claimable_at = $4
			 WHERE id = $1 AND fence = $2 AND claimable_at IS NOT NULL RETURNING id`,
			release[:], fence, reason, retryAt).Scan(nil))
	})
}

// Expire moves a leased release to the state expired, without a decision. If retry is true,
// its request gets another attempt if any are left. It returns [coordinator.ErrFenced] if
// the lease is already lost.
func (w *Writer) Expire(ctx context.Context, release attest.Digest, fence int64, reason string, kind policy.ReasonKind, retry bool) error {
	return w.txAsync(ctx, "ending the lease of release "+release.Short(), func(tx pgx.Tx) error {
		var superseded bool
		if err := tx.QueryRow(ctx, `
			SELECT `+isSuperseded+`
			  FROM releases WHERE id = $1 AND fence = $2 AND claimable_at IS NOT NULL FOR NO KEY UPDATE`, release[:], fence).Scan(&superseded); err != nil {
			return fenced(err)
		}
		end := transitions{{release: release, Transition: coordinator.Transition{
			State: bus.StateExpired, Reason: attest.CleanReason(reason), ReasonCode: policy.ReasonCode{Kind: kind}, Retry: retry, PolicyEnded: superseded,
		}}}
		return end.apply(ctx, tx)
	})
}
