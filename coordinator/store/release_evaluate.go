package store

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// reservationPause is the time until a release is evaluated again if another undecided
// release has reserved one of its file names for other content.
const reservationPause = 30 * time.Second

// reasonNameTaken is the status text of such a release. It omits the file name, which is
// still secret.
const reasonNameTaken = "enough operators agree; waiting because another undecided release has a file of the same name and other content or source"

// EvaluateDue calls judge for up to limit releases that are due for evaluation, stores the
// resulting transitions, and returns the number of releases. If judge asks for it and the
// release's file names can be reserved, the release closes: no further vote counts, and it
// waits for [Writer.ClaimUndecided] to take it to the signer.
//
// EvaluateDue skips releases that another transaction has locked, for example to evaluate
// them or to store a vote.
func (w *Writer) EvaluateDue(ctx context.Context, limit int, judge func(coordinator.Case, attest.Time) coordinator.Transition) (n int, err error) {
	err = w.txAsync(ctx, "evaluating releases", func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `
			SELECT id FROM releases WHERE due_at <= `+asOf+`
			 ORDER BY due_at LIMIT $1 FOR NO KEY UPDATE SKIP LOCKED`, limit)
		ids, err := collect(rows, err, scanDigest)
		n = len(ids)
		if err != nil || n == 0 {
			return err
		}
		// Read the clock after taking the locks, so that it is later than every vote that
		// was counted before. This statement also sees a new policy that made these
		// releases due.
		var now time.Time
		var newestSerial uint64
		if err := tx.QueryRow(ctx, `SELECT clock_timestamp(), COALESCE(max(serial), 0) FROM policies`).Scan(&now, &newestSerial); err != nil {
			return err
		}
		// Load what judge needs. loadCases reads the artifact lists of only some releases,
		// and loadLists adds the rest. dateByArrival then moves each vote's time forward to
		// its arrival, so that a backdated vote cannot shorten the wait for other
		// rebuilders.
		cases, err := loadCases(ctx, tx, ids)
		if err == nil {
			err = loadLists(ctx, tx, cases)
		}
		if err != nil {
			return err
		}
		if err := dateByArrival(ctx, tx, ids, cases); err != nil {
			return err
		}
		if err := loadEarlierVotes(ctx, tx, ids, cases); err != nil {
			return err
		}
		// Judge each release. The transitions are stored last, because the reservation of
		// file names may still replace them.
		var moves transitions
		var diagnosed diagnoses
		closing := &reservation{}
		for _, k := range cases {
			m := move{release: k.Release, Transition: judge(k, attest.At(now))}
			if k.Opening.PolicySerial < newestSerial {
				// A newer policy exists, but judge may not have loaded it and may leave the
				// release open. Rebuilders refuse such a release, so it would wait for its
				// deadline. A zero Due has it evaluated again in a second.
				m.Due = 0
			}
			if m.Close {
				closing.add(k.Release, k.Suite, k.Request.Source, k.Request.Recipe, k.Sets[m.Set])
			}
			moves = append(moves, m)
			diagnosed.add(k.Release, m.Diagnosis)
		}
		// The diagnoses must be stored before the states, or webhooks report a conflict
		// twice.
		if err := diagnosed.write(ctx, tx); err != nil {
			return err
		}
		// Reserve the file names of the closing releases. A release that cannot have its
		// names waits or goes into conflict instead of closing.
		nameProblems, err := closing.reserve(ctx, tx)
		if err != nil {
			return err
		}
		for i := range moves {
			if p, ok := nameProblems[moves[i].release]; ok {
				// Replace the transition, but keep the judge's status of each rebuilder.
				views := moves[i].Views
				moves[i].Transition = p.transition(attest.At(now))
				moves[i].Views = views
				if moves[i].State == bus.StateBuilding {
					moves[i].Reason = reasonNameTaken
				}
			}
		}
		return moves.apply(ctx, tx)
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

func scanDigest(row pgx.CollectableRow) (attest.Digest, error) {
	var d attest.Digest
	err := row.Scan(digest{&d})
	return d, err
}

// move is a state transition of one release.
type move struct {
	coordinator.Transition

	release attest.Digest
}

// transitions is a batch of moves.
type transitions []move

// reasonCodes maps a release's status texts to their machine-readable codes. Keying by text
// means that an update of only the text cannot leave a wrong code.
type reasonCodes map[string]policy.ReasonCode

// apply stores the transitions in bulk, schedules the next attempts of ended releases, and
// frees their reserved names. The caller must have locked the releases.
func (ts transitions) apply(ctx context.Context, tx pgx.Tx) error {
	if len(ts) == 0 {
		return nil
	}
	ids, sets := make([][]byte, len(ts)), make([][]byte, len(ts))
	states := make([]string, len(ts))
	reasons := make([]string, len(ts))
	explanations := make([]string, len(ts))
	due := make([]*time.Time, len(ts))
	nextAttempt := make([]*time.Time, len(ts))
	views := make([]*string, len(ts))
	ended := make([]bool, len(ts))
	retry := make([]bool, len(ts))
	excused := make([]bool, len(ts))
	codes := make([]reasonCodes, len(ts))
	var topics topicSet
	for i, t := range ts {
		ids[i] = t.release[:]
		states[i] = string(t.State)
		reasons[i] = t.Reason
		views[i] = viewsLiteral(t.Views)
		codes[i] = reasonCodes{t.Reason: t.ReasonCode}
		// The explanation replaces the reason once the embargo is over. It is stored only
		// if the votes close, or if the release ends in conflict or expires.
		if t.Close || t.State == bus.StateConflict || t.State == bus.StateExpired {
			explanations[i] = t.Explanation
			codes[i][t.Explanation] = t.ExplanationCode
		}
		switch {
		case t.Close:
			states[i], sets[i] = string(bus.StateBuilding), t.Set[:]
			topics.add(coordinator.TopicDecide)
		case t.State == bus.StateBuilding || t.State == bus.StateHeld:
			// GREATEST in the statement below ignores NULL, so a transition without a due
			// time is evaluated again after a second instead of never. A deadline must not
			// be missed.
			due[i] = timeOrNull(t.Due)
		default:
			ended[i] = true
			retry[i] = t.Retry
			excused[i] = t.PolicyEnded
			nextAttempt[i] = timeOrNull(t.Again)
			if retry[i] {
				topics.add(coordinator.TopicRetry)
			}
		}
	}
	b := &pgx.Batch{}
	// There are three cases. A closing release (set_digest is not NULL) becomes claimable
	// for the signer. An ended release gets its end time. Any other release gets a new due
	// time.
	exec(b, `
		UPDATE releases r
		   SET state = u.state, reason = u.reason, explanation = u.explanation, codes = u.codes, views = COALESCE(u.views::text[], r.views),
		       due_at = CASE WHEN u.set_digest IS NULL AND NOT u.ended THEN GREATEST(u.due, now() + interval '1 second') END,
		       closed_at = CASE WHEN u.set_digest IS NOT NULL THEN now() ELSE r.closed_at END,
		       agreed_set = COALESCE(u.set_digest, r.agreed_set),
		       claimable_at = CASE WHEN u.set_digest IS NOT NULL THEN now() END,
		       ended_at = CASE WHEN u.ended THEN now() END
		  FROM unnest($1::bytea[], $2::text[], $3::text[], $4::timestamptz[], $5::bytea[], $6::boolean[], $7::text[], $8::text[], $9::jsonb[])
		           AS u (id, state, reason, due, set_digest, ended, explanation, views, codes)
		 WHERE r.id = u.id`, ids, states, reasons, due, sets, ended, explanations, views, codes)
	// An ended release's request gets another attempt if the transition asks for a retry
	// and attempts are left. An attempt whose transition has PolicyEnded set is excused: it
	// uses up no retry. In request_progress, wanted means that the next attempt has yet to
	// be opened, and open means that the request is unfinished.
	exec(b, `
		UPDATE request_progress p SET wanted = u.again AND NOT p.withdrawn, open = u.again AND NOT p.withdrawn, next_at = u.next,
		       excused = CASE WHEN u.excused THEN u.attempt ELSE p.excused END
		  FROM (SELECT o.request, o.attempt, e.next, e.excused,
		               e.retry AND o.attempt < $6 AND (COALESCE(o.counted, o.attempt) <= o.retries OR e.excused) AS again
		          FROM unnest($1::bytea[], $2::boolean[], $3::boolean[], $4::timestamptz[], $5::boolean[]) AS e (id, ended, retry, next, excused)
		          JOIN openings o ON o.id = e.id
		         WHERE e.ended) u
		 WHERE p.request = u.request AND p.attempts = u.attempt`, ids, ended, retry, nextAttempt, excused, attest.MaxAttempts)
	freeNames(b, endedOf(ids, ended))
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	return notify(ctx, tx, topics...)
}

func timeOrNull(t attest.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	at := t.Time()
	return &at
}

// viewsLiteral formats views, the status of each invited rebuilder, as a PostgreSQL array
// literal. It returns nil if views is nil. The literal is passed as text, because unnest
// would flatten a nested array. Views are plain words that need no quoting.
func viewsLiteral(views []policy.View) *string {
	if views == nil {
		return nil
	}
	words := make([]string, len(views))
	for i, v := range views {
		words[i] = string(v)
	}
	array := "{" + strings.Join(words, ",") + "}"
	return &array
}

// endedOf returns the elements of ids for which ended is true.
func endedOf(ids [][]byte, ended []bool) [][]byte {
	var out [][]byte
	for i, id := range ids {
		if ended[i] {
			out = append(out, id)
		}
	}
	return out
}

// topicSet is a list of distinct topics.
type topicSet []coordinator.Topic

func (s *topicSet) add(t coordinator.Topic) {
	if slices.Contains(*s, t) {
		return
	}
	*s = append(*s, t)
}

// NextDue returns the earliest time at which timed work for topic becomes due. It returns
// zero if there is none, or if it has no query for topic, as for
// [coordinator.TopicUnsigned]. Workers need it because no notification is sent when that
// time comes. The time may be in the past while another replica is working on the item.
func (w *Writer) NextDue(ctx context.Context, topic coordinator.Topic) (time.Time, error) {
	var query string
	switch topic {
	case coordinator.TopicEvaluate:
		query = `SELECT min(due_at) FROM releases WHERE due_at IS NOT NULL`
	case coordinator.TopicDecide:
		query = `SELECT min(claimable_at) FROM releases WHERE claimable_at IS NOT NULL`
	case coordinator.TopicSign:
		query = `SELECT (SELECT k.claimable_at FROM signing_jobs k WHERE k.state = 'open' AND ` + jobIsReady + ` ORDER BY k.claimable_at LIMIT 1)`
	case coordinator.TopicReword:
		query = `SELECT min(reword_at) FROM releases WHERE reword_at IS NOT NULL`
	case coordinator.TopicRetry:
		query = `SELECT min(next_at) FROM request_progress p WHERE wanted AND NOT paused AND ` + notQueued
	case coordinator.TopicIndex:
		query = `SELECT min(claimable_at) FROM ready_indexes`
	case coordinator.TopicApproval:
		query = `SELECT min(claimable_at) FROM ready_approvals`
	default:
		return time.Time{}, nil
	}
	var at *time.Time
	if err := w.pool.QueryRow(ctx, query).Scan(&at); err != nil || at == nil {
		return time.Time{}, wrap("reading when the next work is due", err)
	}
	return *at, nil
}

// signedVote is a rebuilder's statement in its original envelope, as the signer needs it.
type signedVote struct {
	digest   attest.Digest
	envelope *attest.Envelope
}

// sortedEnvelopes sorts votes by digest, and returns their envelopes. The sort is not done
// in SQL, where ORDER BY would make PostgreSQL scan its whole index of digests instead of
// sorting a few rows.
func sortedEnvelopes(votes []signedVote) []*attest.Envelope {
	slices.SortFunc(votes, func(a, b signedVote) int { return bytes.Compare(a.digest[:], b.digest[:]) })
	out := make([]*attest.Envelope, len(votes))
	for i, v := range votes {
		out[i] = v.envelope
	}
	return out
}

// loadCases returns the data that the evaluation of each release in ids needs, in the order
// of ids. The caller must have locked the releases in an earlier statement of tx.
//
// Statements were verified on arrival, so only their payloads are read. Case.Policy stays
// nil: the coordinator fills it in from its verified policies. Artifact lists are loaded
// only for a release whose claim (the digests of the publisher's own build) lists
// individual files, because its verdict depends on them.
func loadCases(ctx context.Context, tx pgx.Tx, ids []attest.Digest) ([]coordinator.Case, error) {
	byID := make(map[attest.Digest]*coordinator.Case, len(ids))
	b := &pgx.Batch{}
	b.Queue(`
		SELECT o.id, o.request, o.suite, o.envelope, q.envelope, c.salt, c.set_digest, c.files
		  FROM openings o
		  JOIN requests q ON q.digest = o.request
		  LEFT JOIN claims c ON c.request = o.request
		 WHERE o.id = ANY($1)`, column(ids)).Query(func(rows pgx.Rows) error {
		for rows.Next() {
			k, err := scanCase(rows)
			if err != nil {
				return err
			}
			byID[k.Release] = k
		}
		return rows.Err()
	})
	b.Queue(`
		SELECT digest, disposition, payload FROM statements WHERE release = ANY($1)`, column(ids)).Query(func(rows pgx.Rows) error {
		for rows.Next() {
			var v policy.Vote
			var disposition coordinator.Disposition
			var payload []byte
			if err := rows.Scan(digest{&v.Statement}, &disposition, &payload); err != nil {
				return err
			}
			var err error
			if v.Rebuild, err = attest.ParseRebuild(payload); err != nil {
				return fmt.Errorf("statement %s: %w", v.Statement, err)
			}
			k := byID[v.Release]
			if disposition == coordinator.Late {
				k.Late = append(k.Late, v)
			} else {
				k.Votes = append(k.Votes, v)
			}
		}
		return rows.Err()
	})
	// An equivocation is two different votes of one operator. It counts as an objection
	// only if its second vote arrived before voting closed, because the signer evaluates
	// only those votes. A later equivocation remains proof of misbehavior, but does not
	// affect the verdict.
	b.Queue(`
		SELECT x.release, x.rebuilder FROM equivocations x JOIN statements s ON s.digest = x.second
		 WHERE x.release = ANY($1) AND s.disposition <> 'late' ORDER BY x.operator`, column(ids)).Query(func(rows pgx.Rows) error {
		for rows.Next() {
			var release attest.Digest
			o := policy.Objection{Kind: policy.ObjectionEquivocation}
			if err := rows.Scan(digest{&release}, &o.Rebuilder); err != nil {
				return err
			}
			byID[release].Objections = append(byID[release].Objections, o)
		}
		return rows.Err()
	})
	if err := send(ctx, tx, b); err != nil {
		return nil, err
	}
	// The copies in out and withClaimedFiles share their maps, so loadLists fills in the
	// returned cases too.
	out := make([]coordinator.Case, len(ids))
	var withClaimedFiles []coordinator.Case
	for i, id := range ids {
		k := byID[id]
		if k == nil {
			return nil, errMissing("opening", id)
		}
		out[i] = *k
		if k.Claim != nil && k.Claim.Files != nil {
			withClaimedFiles = append(withClaimedFiles, *k)
		}
	}
	return out, loadLists(ctx, tx, withClaimedFiles)
}

// loadLists adds to each case's Sets the missing artifact lists of its votes, including
// late votes.
func loadLists(ctx context.Context, tx pgx.Tx, cases []coordinator.Case) error {
	lists := map[attest.Digest]attest.Artifacts{}
	var sets [][]byte
	for _, k := range cases {
		for _, v := range slices.Concat(k.Votes, k.Late) {
			_, loaded := k.Sets[v.Set]
			if _, known := lists[v.Set]; !loaded && !known && !v.Set.IsZero() {
				// The nil entry keeps the digest from being added to sets twice.
				lists[v.Set], sets = nil, append(sets, v.Set[:])
			}
		}
	}
	if len(sets) == 0 {
		return nil
	}
	b := &pgx.Batch{}
	queueLists(b, sets, lists)
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	for _, k := range cases {
		for _, v := range slices.Concat(k.Votes, k.Late) {
			if list := lists[v.Set]; list != nil {
				k.Sets[v.Set] = list
			}
		}
	}
	return nil
}

// queueLists adds a query to b that reads the artifact lists with the digests in sets into
// the map into.
func queueLists(b *pgx.Batch, sets [][]byte, into map[attest.Digest]attest.Artifacts) {
	b.Queue(`SELECT digest, list FROM artifact_sets WHERE digest = ANY($1)`, sets).Query(func(rows pgx.Rows) error {
		var set attest.Digest
		var encoded []byte
		_, err := pgx.ForEachRow(rows, []any{digest{&set}, &encoded}, func() error {
			list, err := attest.ParseArtifacts(encoded)
			into[set] = list
			return err
		})
		return err
	})
}

func scanCase(row pgx.Row) (*coordinator.Case, error) {
	k := &coordinator.Case{Sets: map[attest.Digest]attest.Artifacts{}}
	// Both fields share one map, so that loadLists fills both.
	k.Lists = k.Sets
	var claim storedClaim
	err := row.Scan(digest{&k.Release}, digest{&k.RequestDigest}, &k.Suite,
		asPayload(&k.Opening, attest.ParseOpening), asPayload(&k.Request, attest.ParseRequest),
		digest{&claim.salt}, digest{&claim.set}, &claim.files)
	if err == nil {
		k.Claim, err = claim.parse()
	}
	if err != nil {
		return nil, fmt.Errorf("release %s: %w", k.Release, err)
	}
	return k, nil
}

// loadUndecided returns the releases ids with the original envelopes that the signer needs,
// sorted by id. The releases must be locked, and their vote sets closed.
func loadUndecided(ctx context.Context, tx pgx.Tx, ids []attest.Digest) ([]coordinator.Undecided, error) {
	rows, err := tx.Query(ctx, `
		SELECT o.id, o.request, o.suite, o.envelope, q.envelope, c.salt, c.set_digest, c.files, r.fence, l.list
		  FROM openings o
		  JOIN releases r ON r.id = o.id
		  JOIN requests q ON q.digest = o.request
		  JOIN artifact_sets l ON l.digest = r.agreed_set
		  LEFT JOIN claims c ON c.request = o.request
		 WHERE o.id = ANY($1) ORDER BY o.id`, column(ids))
	out, err := collect(rows, err, scanUndecided)
	if err == nil && len(out) != len(ids) {
		err = fmt.Errorf("%d of %d closed releases found", len(out), len(ids))
	}
	if err != nil {
		return nil, err
	}
	return out, loadVotes(ctx, tx, out)
}

// loadVotes sets the Votes of each release in closed to the envelopes of its statements,
// except late ones.
func loadVotes(ctx context.Context, tx pgx.Tx, closed []coordinator.Undecided) error {
	ids := make([]attest.Digest, len(closed))
	votes := make(map[attest.Digest][]signedVote, len(closed))
	for i := range closed {
		ids[i] = closed[i].Release
	}
	rows, err := tx.Query(ctx, `
		SELECT release, digest, payload, keyid, signature
		  FROM statements WHERE release = ANY($1) AND disposition <> 'late'`, column(ids))
	if err != nil {
		return err
	}
	for rows.Next() {
		var release attest.Digest
		v := signedVote{envelope: newStatement()}
		e := v.envelope
		if err := rows.Scan(digest{&release}, digest{&v.digest}, &e.Payload, &e.Signatures[0].KeyID, &e.Signatures[0].Sig); err != nil {
			rows.Close()
			return err
		}
		votes[release] = append(votes[release], v)
	}
	for i := range closed {
		closed[i].Votes = sortedEnvelopes(votes[closed[i].Release])
	}
	return rows.Err()
}

func scanUndecided(row pgx.CollectableRow) (coordinator.Undecided, error) {
	var u coordinator.Undecided
	var claim storedClaim
	err := row.Scan(digest{&u.Release}, digest{&u.RequestDigest}, &u.Suite, asEnvelope(&u.Opening), asEnvelope(&u.Request),
		digest{&claim.salt}, digest{&claim.set}, &claim.files, &u.Fence, asArtifacts(&u.Artifacts))
	if err == nil {
		u.Claim, err = claim.parse()
	}
	if err == nil {
		u.Terms, err = attest.ParseOpening(u.Opening.Payload)
	}
	if err != nil {
		return u, fmt.Errorf("release %s: %w", u.Release, err)
	}
	return u, nil
}

// dateByArrival sets the time of each vote in cases to the time when the vote was stored,
// if that is later. ids are the releases of cases. After a quorum is reached, the
// coordinator waits for a settle time in which other rebuilders can still disagree. With
// the arrival times, a slow clock or a delayed vote cannot shorten that wait.
//
// Nobody else can verify the arrival times, so they may only be used to delay the closing
// of the votes. Any check of a decision must use the times that the rebuilders signed, as
// the signer does.
func dateByArrival(ctx context.Context, tx pgx.Tx, ids []attest.Digest, cases []coordinator.Case) error {
	rows, err := tx.Query(ctx, `SELECT digest, received_at FROM statements WHERE release = ANY($1) AND outcome = 'built'`, column(ids))
	if err != nil {
		return err
	}
	arrived := map[attest.Digest]attest.Time{}
	var statement attest.Digest
	var at attest.Time
	_, err = pgx.ForEachRow(rows, []any{digest{&statement}, timestamp{&at}}, func() error {
		arrived[statement] = at
		return nil
	})
	if err != nil {
		return err
	}
	for _, k := range cases {
		for i := range k.Votes {
			v := &k.Votes[i]
			v.Finished = max(v.Finished, arrived[v.Statement])
		}
	}
	return nil
}

// loadEarlierVotes sets each case's Earlier to the votes in all other releases of the same
// suite, source, version and architecture, including votes that came too late to count
// there.
//
// Debian builds the parts "any" and "all" of a source in separate releases. They have no
// file in common, so a vote on one part is ignored for the other part. A build of the whole
// source, whose part is empty, overlaps with both.
func loadEarlierVotes(ctx context.Context, tx pgx.Tx, ids []attest.Digest, cases []coordinator.Case) error {
	// OFFSET 0 makes the database look up each release by the indexes, however old its statistics are.
	rows, err := tx.Query(ctx, `
		SELECT DISTINCT judged.id, vote.rebuilder, vote.operator, vote.set_digest
		  FROM unnest($1::bytea[]) AS judged (id)
		 CROSS JOIN LATERAL (SELECT * FROM tries WHERE id = judged.id OFFSET 0) own
		 CROSS JOIN LATERAL (
		       SELECT t.id FROM tries t
		        WHERE (t.source, t.version, t.suite, t.architecture) = (own.source, own.version, own.suite, own.architecture)
		          AND t.id <> own.id AND (t.part = own.part OR '' IN (t.part, own.part)) OFFSET 0) other
		 CROSS JOIN LATERAL (
		       SELECT rebuilder, operator, set_digest FROM statements WHERE release = other.id AND outcome = 'built' OFFSET 0) vote`, column(ids))
	if err != nil {
		return err
	}
	earlier := map[attest.Digest][]coordinator.EarlierVote{}
	var release attest.Digest
	var vote coordinator.EarlierVote
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, &vote.Rebuilder, &vote.Operator, digest{&vote.Set}}, func() error {
		earlier[release] = append(earlier[release], vote)
		return nil
	})
	if err != nil {
		return err
	}
	for i := range cases {
		cases[i].Earlier = earlier[cases[i].Release]
	}
	return nil
}

// Reword updates the explanations of up to limit releases, and returns how many it
// processed. A release is due for this if it closed or ended without an explanation, or if
// it received a late statement. Reword never changes a release's state.
//
// It passes judge the time at which voting closed, or else at which the release ended. If
// the result does not match the stored state, something other than votes ended the release,
// and the stored explanation is kept.
func (w *Writer) Reword(ctx context.Context, limit int, judge func(coordinator.Case, attest.Time) coordinator.Transition) (n int, err error) {
	err = w.txAsync(ctx, "updating explanations after late statements", func(tx pgx.Tx) error {
		type settled struct {
			id     attest.Digest
			state  bus.State
			closed bool
			at     time.Time
		}
		rows, err := tx.Query(ctx, `
			SELECT id, state, closed_at IS NOT NULL, COALESCE(closed_at, ended_at, now())
			  FROM releases WHERE reword_at <= `+asOf+`
			 ORDER BY reword_at LIMIT $1 FOR NO KEY UPDATE SKIP LOCKED`, limit)
		found, err := collect(rows, err, func(row pgx.CollectableRow) (settled, error) {
			var s settled
			err := row.Scan(digest{&s.id}, &s.state, &s.closed, &s.at)
			return s, err
		})
		n = len(found)
		if err != nil || n == 0 {
			return err
		}
		ids := make([]attest.Digest, n)
		for i, s := range found {
			ids[i] = s.id
		}
		cases, err := loadCases(ctx, tx, ids)
		if err != nil {
			return err
		}
		views, explanations := make([]*string, n), make([]*string, n)
		codes := make([]reasonCodes, n)
		var diagnosed diagnoses
		for i, s := range found {
			t := judge(cases[i], attest.At(s.at))
			diagnosed.add(s.id, t.Diagnosis)
			views[i] = viewsLiteral(t.Views)
			// Take the new explanation only if the result matches what happened: the votes
			// closed and the release has not expired since, or the judge arrives at the
			// stored state.
			if t.Close && s.closed && s.state != bus.StateExpired || !t.Close && t.State == s.state {
				explanations[i] = &t.Explanation
				codes[i] = reasonCodes{t.Explanation: t.ExplanationCode}
			}
		}
		if err := diagnosed.write(ctx, tx); err != nil {
			return err
		}
		// The column codes maps texts to their machine-readable codes. With a new
		// explanation, keep only the code of the reason, and add that of the explanation.
		_, err = tx.Exec(ctx, `
			UPDATE releases r
			   SET reword_at = NULL, views = COALESCE(u.views::text[], r.views), explanation = COALESCE(u.explanation, r.explanation),
			       codes = CASE WHEN u.explanation IS NULL THEN r.codes ELSE jsonb_build_object(r.reason, r.codes -> r.reason) || u.codes END
			  FROM unnest($1::bytea[], $2::text[], $3::text[], $4::jsonb[]) AS u (id, views, explanation, codes)
			 WHERE r.id = u.id`, column(ids), views, explanations, codes)
		return err
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}
