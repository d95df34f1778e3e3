package store

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/release/blocked"
)

// judgeBatchSize limits the decisions that one query reads.
const judgeBatchSize = 500

// thefts finds the releases whose decisions needed a stolen key. Policies declare which
// keys are stolen, so a value is valid for one newest policy, whose number is serial. The
// database does not store these releases, so thefts computes them from the decisions. A
// logged decision never changes, so the results are cached, and a request that times out
// leaves its progress to the next one. thefts is safe for concurrent use.
type thefts struct {
	serial uint64
	// newest is the newest policy that this program can parse.
	newest   *policy.Policy
	affected map[attest.Digest]*policy.Policy // the policies that contain a stolen key, by digest

	judged sync.Map                                         // cache of *blocked.Theft by release; nil if it needed no stolen key
	all    atomic.Pointer[map[attest.Digest]*blocked.Theft] // cached result of allCauses, once it is final
}

// currentThefts returns the thefts for the newest stored policy. It reuses the previous
// value until that policy changes.
func (r *Reader) currentThefts(ctx context.Context, q querier) (*thefts, error) {
	serial, err := oneValue[uint64](ctx, q, `SELECT COALESCE(max(serial), 0) FROM policies`)
	if err != nil {
		return nil, err
	}
	if t := r.thefts.Load(); t != nil && t.serial == serial {
		return t, nil
	}
	rows, err := q.Query(ctx, `SELECT envelope FROM policies WHERE serial <= $1 ORDER BY serial DESC`, serial)
	envelopes, err := collect(rows, err, scanEnvelope)
	if err != nil {
		return nil, err
	}
	t := &thefts{serial: serial, affected: map[attest.Digest]*policy.Policy{}}
	// The policies come newest first. If the newest declares no key stolen, no policy is
	// affected, and the older ones need not be parsed.
	for _, e := range envelopes {
		p, err := policy.Parse(e.Payload)
		if err != nil {
			// A coordinator halts at a policy in a newer format, but a dashboard continues
			// with the policies that it can parse.
			continue
		}
		if t.newest == nil {
			t.newest = &p
		}
		if t.newest.Stolen == nil {
			break
		}
		if blocked.AffectedByTheft(t.newest, &p) {
			t.affected[e.Digest()] = &p
		}
	}
	r.thefts.Store(t)
	return t, nil
}

func (t *thefts) affectedPolicies() []attest.Digest { return slices.Collect(maps.Keys(t.affected)) }

// causes returns the stolen key for each of releases whose logged decision needed one.
func (t *thefts) causes(ctx context.Context, q querier, releases []attest.Digest) (map[attest.Digest]*blocked.Theft, error) {
	if len(t.affected) == 0 {
		return nil, nil
	}
	unknown := slices.DeleteFunc(slices.Clone(releases), func(release attest.Digest) bool {
		_, known := t.judged.Load(release)
		return known
	})
	for batch := range slices.Chunk(unknown, judgeBatchSize) {
		if err := t.judge(ctx, q, batch); err != nil {
			return nil, err
		}
	}
	found := map[attest.Digest]*blocked.Theft{}
	for _, release := range releases {
		judged, _ := t.judged.Load(release)
		if cause, _ := judged.(*blocked.Theft); cause != nil {
			found[release] = cause
		}
	}
	return found, nil
}

// allCauses is [thefts.causes] for all releases.
func (t *thefts) allCauses(ctx context.Context, q querier) (map[attest.Digest]*blocked.Theft, error) {
	if len(t.affected) == 0 {
		return nil, nil
	}
	if all := t.all.Load(); all != nil {
		return *all, nil
	}
	// Decisions under earlier policies precede the newest policy in the log. Once that
	// policy is published, they are all logged, so the result is final and can be cached.
	published, err := oneValue[bool](ctx, q, `
		SELECT EXISTS (SELECT FROM policy_entries WHERE envelope = (SELECT envelope FROM policies WHERE serial = $1))`, t.serial)
	if err != nil {
		return nil, err
	}
	rows, err := q.Query(ctx, `
		SELECT l.id FROM listing l JOIN release_policies p ON p.release = l.id
		 WHERE p.policy = ANY($1) AND l.state IN ('logged', 'signed', 'withdrawn')`, column(t.affectedPolicies()))
	releases, err := collect(rows, err, scanDigest)
	if err != nil {
		return nil, err
	}
	all, err := t.causes(ctx, q, releases)
	if err == nil && published {
		t.all.Store(&all)
	}
	return all, err
}

// judge determines for each of releases whether its decision needed a stolen key, and
// caches the result in t.judged. It skips releases that are not logged or whose policy is
// not affected, and caches nothing for them.
func (t *thefts) judge(ctx context.Context, q querier, releases []attest.Digest) error {
	rows, err := q.Query(ctx, `
		SELECT r.id, r.policy, r.publisher, r.log_index, (SELECT envelope FROM openings o WHERE o.id = r.id),
		       (SELECT leaf FROM entries e WHERE e.index = r.log_index), v.statements, v.rebuilders
		  FROM releases r
		 CROSS JOIN LATERAL (SELECT array_agg(statement) AS statements, array_agg(rebuilder) AS rebuilders FROM votes
		                      WHERE release = r.id AND set_digest = r.set_digest AND class <> 'equivocated') v
		 WHERE r.id = ANY($1) AND r.policy = ANY($2) AND r.log_index IS NOT NULL`, column(releases), column(t.affectedPolicies()))
	found, err := collect(rows, err, t.scanDecided)
	if err != nil || len(found) == 0 {
		return err
	}
	// The first query has read the votes and the log entry of each release. The entry names
	// the decision's statement by its digest, so a second query fetches the statements.
	byBody := map[attest.Digest]decidedRelease{}
	for _, r := range found {
		byBody[r.body] = r
	}
	rows, err = q.Query(ctx, `SELECT digest, envelope FROM bodies WHERE digest = ANY($1)`, column(slices.Collect(maps.Keys(byBody))))
	if err != nil {
		return err
	}
	var body attest.Digest
	var decision attest.Decision
	_, err = pgx.ForEachRow(rows, []any{digest{&body}, asPayload(&decision, attest.ParseDecision)}, func() error {
		r := byBody[body]
		t.judged.Store(r.id, r.theftDecision(decision).NeededKey(t.newest))
		return nil
	})
	return err
}

// decidedRelease holds the facts about a logged decision that are stored outside the
// decision's statement.
type decidedRelease struct {
	id    attest.Digest
	body  attest.Digest            // digest under which the log serves the decision
	votes map[attest.Digest]string // the rebuilder of each vote that agrees with the decision, by statement digest
	// partial has the facts from the database; theftDecision adds those from the statement.
	partial blocked.Parties
}

func (t *thefts) scanDecided(row pgx.CollectableRow) (decidedRelease, error) {
	r := decidedRelease{votes: map[attest.Digest]string{}}
	var policyDigest attest.Digest
	var opening attest.Opening
	var leaf []byte
	var statements [][]byte
	var rebuilders []string
	err := row.Scan(digest{&r.id}, digest{&policyDigest}, &r.partial.Publisher, &r.partial.Entry, asPayload(&opening, attest.ParseOpening), &leaf, &statements, &rebuilders)
	if err != nil {
		return r, err
	}
	r.partial.Policy = t.affected[policyDigest]
	r.partial.Coordinator = opening.Coordinator
	for i, statement := range statements {
		r.votes[attest.Digest(statement)] = rebuilders[i]
	}
	r.body, err = translog.BodyOf(leaf)
	return r, err
}

// theftDecision completes r.partial with the contents of the decision's statement. Only the
// votes that the statement lists count, because no evidence contains a later vote.
func (r decidedRelease) theftDecision(decision attest.Decision) blocked.Parties {
	d := r.partial
	d.Threshold = decision.Threshold
	d.Signer = decision.Signer
	for _, statement := range decision.Votes {
		if rebuilder, agrees := r.votes[statement]; agrees {
			d.Agreeing = append(d.Agreeing, rebuilder)
		}
	}
	return d
}

// oneValue returns the result of a query that has one row and one column.
func oneValue[T any](ctx context.Context, q querier, sql string, args ...any) (zero T, _ error) {
	rows, err := q.Query(ctx, sql, args...)
	if err != nil {
		return zero, err
	}
	return pgx.CollectExactlyOneRow(rows, pgx.RowTo[T])
}
