package store

import (
	"context"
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
