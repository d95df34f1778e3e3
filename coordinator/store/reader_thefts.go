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
	"github.com/reprosign/reprosign/internal/status/theft"
)

// judgeBatchSize bounds the decisions that one query reads.
const judgeBatchSize = 500

// thefts finds the releases that needed a key which one policy declares stolen. The database stores
// nothing about that. A logged decision never changes, so thefts judges each only once, and a request
// that runs out of time leaves its results to the next one. It is safe for concurrent use.
type thefts struct {
	serial   uint64
	newest   *policy.Policy
	affected map[attest.Digest]*policy.Policy // the policies that have one of the stolen keys

	judged sync.Map                                       // *theft.Cause by release; nil if it needed no stolen key
	all    atomic.Pointer[map[attest.Digest]*theft.Cause] // once no further release can need one
}

// currentThefts returns the thefts that the newest stored policy declares.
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
	for _, e := range envelopes {
		p, err := policy.Parse(e.Payload)
		if err != nil {
			continue // A coordinator halts at a policy of a later format, but a dashboard shows what it knows.
		}
		if t.newest == nil {
			t.newest = &p
		}
		if t.newest.Stolen == nil {
			break
		}
		if theft.Affects(t.newest, &p) {
			t.affected[e.Digest()] = &p
		}
	}
	r.thefts.Store(t)
	return t, nil
}

func (t *thefts) affectedPolicies() []attest.Digest { return slices.Collect(maps.Keys(t.affected)) }

// causes returns the stolen key of each of some releases whose logged decision needed one.
func (t *thefts) causes(ctx context.Context, q querier, releases []attest.Digest) (map[attest.Digest]*theft.Cause, error) {
	if len(t.affected) == 0 {
		return nil, nil
	}
	unknown := slices.DeleteFunc(slices.Clone(releases), func(release attest.Digest) bool {
		_, known := t.judged.Load(release)
		return known
	})
	for some := range slices.Chunk(unknown, judgeBatchSize) {
		if err := t.judge(ctx, q, some); err != nil {
			return nil, err
		}
	}
	found := map[attest.Digest]*theft.Cause{}
	for _, release := range releases {
		judged, _ := t.judged.Load(release)
		if cause, _ := judged.(*theft.Cause); cause != nil {
			found[release] = cause
		}
	}
	return found, nil
}

// allCauses is [thefts.causes] for all releases.
func (t *thefts) allCauses(ctx context.Context, q querier) (map[attest.Digest]*theft.Cause, error) {
	if len(t.affected) == 0 {
		return nil, nil
	}
	if all := t.all.Load(); all != nil {
		return *all, nil
	}
	// The decisions under earlier policies precede the newest policy in the log. So all of them are
	// logged when that policy is published.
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

// judge reads the decisions about some releases, and notes which of them needed a stolen key.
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

// decidedRelease is what the database says about a logged decision, without the decision itself.
type decidedRelease struct {
	id    attest.Digest
	body  attest.Digest            // under which the log serves the decision
	votes map[attest.Digest]string // the rebuilder of each vote for the decided files
	known theft.Decision
}

func (t *thefts) scanDecided(row pgx.CollectableRow) (decidedRelease, error) {
	r := decidedRelease{votes: map[attest.Digest]string{}}
	var under attest.Digest
	var opening attest.Opening
	var leaf []byte
	var statements [][]byte
	var rebuilders []string
	err := row.Scan(digest{&r.id}, digest{&under}, &r.known.Publisher, &r.known.Entry, asPayload(&opening, attest.ParseOpening), &leaf, &statements, &rebuilders)
	if err != nil {
		return r, err
	}
	r.known.Policy = t.affected[under]
	r.known.Coordinator = opening.Coordinator
	for i, statement := range statements {
		r.votes[attest.Digest(statement)] = rebuilders[i]
	}
	r.body, err = translog.BodyOf(leaf)
	return r, err
}

// theftDecision adds what only the decision says. A vote that came after the decision does not count, because no evidence has it.
func (r decidedRelease) theftDecision(decision attest.Decision) theft.Decision {
	d := r.known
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
func oneValue[T any](ctx context.Context, q querier, sql string, args ...any) (none T, _ error) {
	rows, err := q.Query(ctx, sql, args...)
	if err != nil {
		return none, err
	}
	return pgx.CollectExactlyOneRow(rows, pgx.RowTo[T])
}
