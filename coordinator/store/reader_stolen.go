package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
)

// doubtfulFile is a file of a release whose decision needed a key that the policy now
// declares stolen. Another logged release confirms the file if that release has the same
// bytes and needed no stolen key.
type doubtfulFile struct {
	blocked.StolenFile // ConfirmedIn lists the suites of all confirming releases

	release attest.Digest
	suite   string
	// confirmedBy is a confirming release in the same suite, or zero if there is none.
	confirmedBy attest.Digest
}

// doubtfulFiles returns the files of the releases in causes, each with its confirmations.
// causes maps each release to the stolen key that it needed.
func (t *thefts) doubtfulFiles(ctx context.Context, q querier, causes map[attest.Digest]*blocked.Theft) ([]doubtfulFile, error) {
	if len(causes) == 0 {
		return nil, nil
	}
	// For each file, find the other logged releases (holders) that have the same bytes.
	rows, err := q.Query(ctx, `
		SELECT a.release, a.suite, a.sha256, same.releases, same.suites
		  FROM unnest($1::bytea[]) AS u (id)
		 CROSS JOIN LATERAL (SELECT release, suite, sha256 FROM artifacts WHERE release = u.id OFFSET 0) a
		 CROSS JOIN LATERAL (
		       SELECT array_agg(b.release::bytea ORDER BY b.log_index) AS releases, array_agg(b.suite ORDER BY b.log_index) AS suites
		         FROM artifacts b JOIN listing l ON l.id = b.release
		        WHERE b.sha256 = a.sha256 AND b.release <> a.release AND l.state IN ('logged', 'signed')) same`,
		column(slices.Collect(maps.Keys(causes))))
	if err != nil {
		return nil, err
	}
	var files []doubtfulFile
	var others []attest.Digest
	type holder struct {
		// file is an index into files.
		file    int
		release attest.Digest
		suite   string
	}
	var holders []holder
	var f doubtfulFile
	var releases [][]byte
	var suites []string
	_, err = pgx.ForEachRow(rows, []any{digest{&f.release}, &f.suite, digest{&f.SHA256}, &releases, &suites}, func() error {
		for i, release := range releases {
			holders = append(holders, holder{len(files), attest.Digest(release), suites[i]})
			others = append(others, attest.Digest(release))
		}
		f.Cause = *causes[f.release]
		files = append(files, f)
		return nil
	})
	if err != nil {
		return nil, err
	}
	// A holder confirms the file only if it needed no stolen key itself.
	alsoDoubtful, err := t.causes(ctx, q, others)
	if err != nil {
		return nil, err
	}
	for _, h := range holders {
		if alsoDoubtful[h.release] != nil {
			continue
		}
		file := &files[h.file]
		file.ConfirmedIn = append(file.ConfirmedIn, h.suite)
		if h.suite == file.suite {
			file.confirmedBy = h.release
		}
	}
	return files, nil
}

// doubtsAbout returns one representative file for each of releases that needed a stolen
// key; see [byRelease].
func (r *Reader) doubtsAbout(ctx context.Context, q querier, releases []attest.Digest) (map[attest.Digest]doubtfulFile, error) {
	t, err := r.currentThefts(ctx, q)
	if err != nil {
		return nil, err
	}
	causes, err := t.causes(ctx, q, releases)
	if err != nil {
		return nil, err
	}
	files, err := t.doubtfulFiles(ctx, q, causes)
	return byRelease(files), err
}

// byRelease picks one file for each release, and prefers an unconfirmed file. So the picked
// file is confirmed only if all files of its release are.
func byRelease(files []doubtfulFile) map[attest.Digest]doubtfulFile {
	found := map[attest.Digest]doubtfulFile{}
	for _, f := range files {
		if _, known := found[f.release]; !known || f.confirmedBy.IsZero() {
			found[f.release] = f
		}
	}
	return found
}

// allDoubtfulFiles returns the files of all releases that needed a stolen key, and the serial of the newest policy.
func (r *Reader) allDoubtfulFiles(ctx context.Context) ([]doubtfulFile, uint64, error) {
	t, err := r.currentThefts(ctx, r.pool)
	if err != nil {
		return nil, 0, err
	}
	causes, err := t.allCauses(ctx, r.pool)
	if err != nil {
		return nil, 0, err
	}
	files, err := t.doubtfulFiles(ctx, r.pool, causes)
	return files, t.serial, err
}

// showStolen sets the state [bus.StateStolen] in the views of decided, final releases
// that needed a stolen key. If other releases of the same suite have confirmed all files,
// the state stays, and only the reason mentions the key. Call it after [showWithdrawn],
// because withdrawal takes precedence.
func (r *Reader) showStolen(ctx context.Context, q querier, views ...*coordinator.View) error {
	var finished []attest.Digest
	for _, v := range views {
		if v.Final && v.State.Decided() {
			finished = append(finished, v.Release)
		}
	}
	if len(finished) == 0 {
		return nil
	}
	doubts, err := r.doubtsAbout(ctx, q, finished)
	if err != nil {
		return err
	}
	for _, v := range views {
		f, doubtful := doubts[v.Release]
		switch {
		case !doubtful:
		case f.confirmedBy.IsZero():
			v.State = bus.StateStolen
			v.Reason = f.Cause.String()
			v.Code = policy.ReasonCode{Kind: policy.ReasonOther}
		default:
			v.Reason = fmt.Sprintf("other keys have confirmed its files in release %s, so use the evidence of that release; %v", f.confirmedBy.Short(), f.Cause)
		}
	}
	return nil
}

// stolenRelease is a release in the state [bus.StateStolen].
type stolenRelease struct {
	suite  string
	stored bus.State // logged or signed
}

// stolenAmong returns the releases in doubts that are shown as [bus.StateStolen]: those
// that are finished, not withdrawn and not confirmed. It deletes the confirmed releases
// from doubts.
func (r *Reader) stolenAmong(ctx context.Context, doubts map[attest.Digest]doubtfulFile) (map[attest.Digest]stolenRelease, error) {
	maps.DeleteFunc(doubts, func(_ attest.Digest, f doubtfulFile) bool { return !f.confirmedBy.IsZero() })
	if len(doubts) == 0 {
		return nil, nil
	}
	rows, err := r.pool.Query(ctx, `
		SELECT id, suite, state FROM listing l
		 WHERE id = ANY($1) AND (state = 'signed' OR state = 'logged' AND (SELECT final FROM releases r WHERE r.id = l.id))
		   AND NOT EXISTS (SELECT FROM withdrawn_files w WHERE w.release = l.id OFFSET 0)`, column(slices.Collect(maps.Keys(doubts))))
	if err != nil {
		return nil, err
	}
	found := map[attest.Digest]stolenRelease{}
	var id attest.Digest
	var s stolenRelease
	_, err = pgx.ForEachRow(rows, []any{digest{&id}, &s.suite, &s.stored}, func() error {
		found[id] = s
		return nil
	})
	return found, err
}

// allStolen returns all releases in the state [bus.StateStolen].
func (r *Reader) allStolen(ctx context.Context) (map[attest.Digest]stolenRelease, error) {
	files, _, err := r.allDoubtfulFiles(ctx)
	if err != nil {
		return nil, err
	}
	return r.stolenAmong(ctx, byRelease(files))
}

// markStolen is like [Reader.showStolen] for the rows of a list, and changes only the
// state. The function fields returns a row's release and a pointer to its state.
func markStolen[Row any](ctx context.Context, r *Reader, rows []Row, fields func(*Row) (attest.Digest, *bus.State)) error {
	var decided []attest.Digest
	for i := range rows {
		if release, state := fields(&rows[i]); state.Decided() {
			decided = append(decided, release)
		}
	}
	if len(decided) == 0 {
		return nil
	}
	doubts, err := r.doubtsAbout(ctx, r.pool, decided)
	if err != nil {
		return err
	}
	stolen, err := r.stolenAmong(ctx, doubts)
	for i := range rows {
		release, state := fields(&rows[i])
		if _, isStolen := stolen[release]; isStolen {
			*state = bus.StateStolen
		}
	}
	return err
}

// addState adds to c the condition that a release is in the given state. This is the stored
// state, which ignores withdrawn files. The database does not store [bus.StateStolen],
// so such releases are included or excluded by id. An empty state adds no condition.
func (r *Reader) addState(ctx context.Context, c *conditions, state bus.State) error {
	if state != bus.StateStolen {
		c.equal([2]string{"state", string(state)})
	}
	// A release that is shown as stolen is stored as signed or logged, so the other states
	// need no adjustment.
	if state != bus.StateStolen && state != bus.StateSigned && state != bus.StateLogged {
		return nil
	}
	stolen, err := r.allStolen(ctx)
	ids := column(slices.Collect(maps.Keys(stolen)))
	switch {
	case state == bus.StateStolen:
		c.add("id = ANY($%d)", ids)
	case len(stolen) > 0:
		c.add("id <> ALL($%d)", ids)
	}
	return err
}

// countStolen moves the releases that are shown as [bus.StateStolen] from the counts of
// their stored states to the count of that state.
func (r *Reader) countStolen(ctx context.Context, counts map[string]map[bus.State]int) error {
	stolen, err := r.allStolen(ctx)
	for _, s := range stolen {
		if byState := counts[s.suite]; byState[s.stored] > 0 { // its state may have changed since the count
			byState[s.stored]--
			byState[bus.StateStolen]++
		}
	}
	return err
}

// confirmingRelease returns a release of the same suite that confirms file, if release
// needed a stolen key and there is such a confirmation. Otherwise it returns release.
func (r *Reader) confirmingRelease(ctx context.Context, release, file attest.Digest) (attest.Digest, error) {
	t, err := r.currentThefts(ctx, r.pool)
	if err != nil {
		return release, err
	}
	causes, err := t.causes(ctx, r.pool, []attest.Digest{release})
	if err != nil {
		return release, err
	}
	files, err := t.doubtfulFiles(ctx, r.pool, causes)
	for _, f := range files {
		if f.SHA256 == file && !f.confirmedBy.IsZero() {
			return f.confirmedBy, nil
		}
	}
	return release, err
}

// StolenFiles returns the files on which too few operators agree without the stolen keys,
// and that no release of their suite has confirmed. It returns a [bus.KindNotReady] error
// if the database does not have the policy with the given serial yet.
func (r *Reader) StolenFiles(ctx context.Context, serial uint64) ([]blocked.StolenFile, error) {
	files, newest, err := r.allDoubtfulFiles(ctx)
	if err != nil {
		return nil, wrap("looking for files that depend on stolen keys", err)
	}
	if newest < serial {
		return nil, bus.Errorf(bus.KindNotReady, "the database that the coordinator reads does not have policy %d yet", serial)
	}
	var stolen []blocked.StolenFile
	for _, f := range files {
		if f.Cause.BreaksQuorum() && f.confirmedBy.IsZero() {
			stolen = append(stolen, f.StolenFile)
		}
	}
	return stolen, nil
}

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
