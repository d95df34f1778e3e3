package store

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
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

// wantedName is a file name that a closing release needs in its suite.
type wantedName struct {
	release             attest.Digest
	suite, source, name string
	sha256              attest.Digest
	unversioned         bool // from a Go recipe whose file names do not include the version
}

// reservation collects the file names that the releases of one transaction need. Within a
// suite, a file name may only ever have one content. A release holds its names from the
// time when it closes, that is, when enough votes agree. The signer's decision then binds
// them permanently. A name that no decision has bound becomes free again when the release
// that reserved it ends.
type reservation struct{ wanted []wantedName }

// add adds the names of a release's artifacts to r. recipe only improves the advice in a
// conflict, and may be zero.
func (r *reservation) add(release attest.Digest, suite, source string, recipe attest.Recipe, artifacts attest.Artifacts) {
	unversioned := recipe.Backend == "golang" && recipe.Parameters["names"] == ""
	for _, a := range artifacts {
		r.wanted = append(r.wanted, wantedName{release, suite, source, a.Name, a.SHA256, unversioned})
	}
}

// problem is the reason why a release cannot be decided with one of its files: the file's
// name is taken, or the file is withdrawn.
type problem struct {
	name      string
	permanent bool // if false, an undecided release holds the name and may yet free it
	why       string
	advice    string // appended to why if the problem is permanent

	withdrawn bool // the file is withdrawn; otherwise its name is taken
}

// transition returns the transition that replaces the closing of the release: a conflict if
// the problem is permanent, and otherwise another evaluation after reservationPause.
func (p problem) transition(now attest.Time) coordinator.Transition {
	if p.permanent {
		return coordinator.Transition{
			State:      bus.StateConflict,
			Reason:     fmt.Sprintf("agreed, but %s%s", p.why, p.advice),
			ReasonCode: p.code(),
		}
	}
	return coordinator.Transition{
		State: bus.StateBuilding, Due: now.Add(reservationPause),
		Reason: fmt.Sprintf("agreed, waiting because %s", p.why),
	}
}

// code returns the reason code of a permanent problem.
func (p problem) code() policy.ReasonCode {
	code := policy.ReasonCode{Kind: policy.ReasonFileBlocked}
	if p.withdrawn {
		code.WithdrawnFile = artifactname.Short(p.name)
	}
	return code
}

// reserve reserves the wanted names. It returns a problem for each release that cannot have
// one of its names, or that has a withdrawn file.
//
// A name is free if it was never reserved, or if its release ended before any decision
// bound the name. Releases of the same source may share a name if the content is equal, as
// architecture-independent packages do.
func (r *reservation) reserve(ctx context.Context, tx pgx.Tx) (map[attest.Digest]problem, error) {
	if len(r.wanted) == 0 {
		return nil, nil
	}
	c := r.distinctNames()
	owners := map[fileName]owner{}
	rows, err := tx.Query(ctx, `
		INSERT INTO names AS n (suite, name, sha256, source, release)
		SELECT * FROM unnest($1::text[], $2::text[], $3::bytea[], $4::text[], $5::bytea[])
		ON CONFLICT (suite, name) DO UPDATE
		   SET sha256 = excluded.sha256, source = excluded.source, release = excluded.release, held = true
		 WHERE NOT n.held
		RETURNING n.suite, n.name, n.sha256, n.source, n.held, n.bound`, c.suites, c.names, c.sha256s, c.sources, c.releases)
	if err := readOwners(rows, err, owners); err != nil {
		return nil, err
	}
	if len(owners) < len(c.names) { // the other names were already held; the INSERT has locked their rows
		rows, err := tx.Query(ctx, `
			SELECT n.suite, n.name, n.sha256, n.source, n.held, n.bound
			  FROM names n JOIN unnest($1::text[], $2::text[]) AS u (suite, name) ON n.suite = u.suite AND n.name = u.name`, c.suites, c.names)
		if err := readOwners(rows, err, owners); err != nil {
			return nil, err
		}
	}
	return r.problems(ctx, tx, owners)
}

// confirm is like reserve, for releases that have already reserved their names. It locks
// the names, and reserves them again if any has become free. That happens if a name was
// shared with a release that has since ended.
func (r *reservation) confirm(ctx context.Context, tx pgx.Tx) (map[attest.Digest]problem, error) {
	c := r.distinctNames()
	owners := map[fileName]owner{}
	rows, err := tx.Query(ctx, `
		SELECT n.suite, n.name, n.sha256, n.source, n.held, n.bound
		  FROM names n
		  JOIN unnest($1::text[], $2::text[]) WITH ORDINALITY AS u (suite, name, position) ON n.suite = u.suite AND n.name = u.name
		 ORDER BY u.position FOR NO KEY UPDATE OF n`, c.suites, c.names)
	if err := readOwners(rows, err, owners); err != nil {
		return nil, err
	}
	free := func(w wantedName) bool { return !owners[fileName{w.suite, w.name}].held }
	if slices.ContainsFunc(r.wanted, free) {
		return r.reserve(ctx, tx)
	}
	return r.problems(ctx, tx, owners)
}

// fileName is the primary key of the table names.
type fileName struct{ suite, name string }

// owner is the content and source for which a file name is reserved. held is false once the
// name is free again, and bound is true once a decision has made the reservation permanent.
type owner struct {
	sha256 attest.Digest
	source string
	held   bool
	bound  bool
}

// readOwners adds the rows of a query on the table names to the map into. rows and err are
// the results of the Query call.
func readOwners(rows pgx.Rows, err error, into map[fileName]owner) error {
	if err != nil {
		return err
	}
	var n fileName
	var o owner
	_, err = pgx.ForEachRow(rows, []any{&n.suite, &n.name, digest{&o.sha256}, &o.source, &o.held, &o.bound}, func() error {
		into[n] = o
		return nil
	})
	return err
}

// problems compares the wanted names with their owners, and returns one problem for each
// release that has any. It includes the problems from [reservation.blocked], and prefers
// permanent problems.
func (r *reservation) problems(ctx context.Context, tx pgx.Tx, owners map[fileName]owner) (map[attest.Digest]problem, error) {
	problems := map[attest.Digest]problem{}
	for _, w := range r.wanted {
		o := owners[fileName{w.suite, w.name}]
		p := problem{name: w.name, permanent: o.bound, advice: ": publish it under another name or version"}
		switch {
		case o.source != w.source:
			p.why = fmt.Sprintf("the file name %s belongs to the source %s in this suite", w.name, o.source)
		case o.sha256 != w.sha256:
			p.why = fmt.Sprintf("the file name %s has other content in this suite already", w.name)
			if w.unversioned {
				p.advice = ": make the recipe with --names versioned, which puts version and architecture into the name"
			} else if isDistributionPackage(w.name) {
				p.advice += "; to build one version for two distributions, give each distribution its own suite, with reprosign suite add"
			}
		default:
			continue
		}
		if known, ok := problems[w.release]; !ok || p.permanent && !known.permanent {
			problems[w.release] = p
		}
	}
	blocked, err := r.blocked(ctx, tx)
	// These problems are permanent, and replace any that were found above.
	maps.Copy(problems, blocked)
	return problems, err
}

// isDistributionPackage reports whether a file is of a kind that vendors build once for each distribution.
func isDistributionPackage(name string) bool {
	file, ok := packaging.ParseFileName(name)
	return ok && file.Kind != packaging.Wheel
}

// blocked returns the problems that can arise even while a release holds its names: a file
// is withdrawn, or other content was decided under another spelling of its name.
func (r *reservation) blocked(ctx context.Context, tx pgx.Tx) (map[attest.Digest]problem, error) {
	problems, err := r.spellingConflicts(ctx, tx)
	if err != nil {
		return nil, err
	}
	withdrawn, err := r.coveredFiles(ctx, tx)
	for _, c := range withdrawn {
		problems[c.release] = c.problem()
	}
	return problems, err
}

// distinctNames sorts r.wanted, and returns one entry for each suite and name. reserve and
// confirm lock names in this order, to avoid deadlocks.
func (r *reservation) distinctNames() columns {
	slices.SortFunc(r.wanted, func(a, b wantedName) int {
		return cmp.Or(strings.Compare(a.suite, b.suite), strings.Compare(a.name, b.name),
			strings.Compare(string(a.release[:]), string(b.release[:])))
	})
	return nameColumns(slices.CompactFunc(slices.Clone(r.wanted), func(a, b wantedName) bool { return a.suite == b.suite && a.name == b.name }))
}

// columns holds wanted names as parallel arrays for unnest.
type columns struct {
	suites, names, sources []string
	sha256s, releases      [][]byte
}

func nameColumns(wanted []wantedName) columns {
	var c columns
	for i := range wanted {
		w := &wanted[i]
		c.suites = append(c.suites, w.suite)
		c.names = append(c.names, w.name)
		c.sources = append(c.sources, w.source)
		c.sha256s, c.releases = append(c.sha256s, w.sha256[:]), append(c.releases, w.release[:])
	}
	return c
}

// freeNames adds a statement to b that frees the names that releases hold, except those
// that a decision has bound.
func freeNames(b *pgx.Batch, releases [][]byte) {
	exec(b, `UPDATE names SET held = false WHERE release = ANY($1) AND held AND NOT bound`, releases)
}

// shortName identifies a file of a release by the name under which users download it, such
// as SHA256SUMS. The log has either that short name or a qualified name, such as
// hello@1.2@amd64@SHA256SUMS. The two are spellings of one name.
type shortName struct {
	release attest.Digest
	name    string
}

// namesake is a file that the signer has decided to sign, and that has the same short name
// as a wanted file. A wanted file belongs to a release that is yet to be decided, whose
// source and version are wantedSource and wantedVersion.
type namesake struct {
	translog.NamedFile

	wantedSource, wantedVersion string
}

// spellingConflicts returns a problem for each release in r with a file whose name is
// already decided for the same version in another spelling and with other content, for
// example as a short name instead of a qualified name. [wantedName.contradiction] has the
// exact rule.
//
// It does not compare undecided names. If two conflicting releases get enough votes at the
// same time, the signer decides one, and [endBlocked] then ends the other.
func (r *reservation) spellingConflicts(ctx context.Context, tx pgx.Tx) (map[attest.Digest]problem, error) {
	namesakes, err := r.namesakes(ctx, tx)
	if err != nil {
		return nil, err
	}
	problems := map[attest.Digest]problem{}
	for _, w := range r.wanted {
		if why := w.contradiction(namesakes[shortName{w.release, artifactname.Short(w.name)}]); why != "" {
			problems[w.release] = problem{name: w.name, permanent: true, why: why, advice: ": publish it under another name or version"}
		}
	}
	return problems, nil
}

// contradiction returns a message that names a file in namesakes that conflicts with w. It
// returns "" if there is none, or if w's own spelling is already decided for this version.
func (w wantedName) contradiction(namesakes []namesake) (why string) {
	for _, n := range namesakes {
		file := translog.NamedFile{Source: n.wantedSource, Version: n.wantedVersion, Name: w.name, SHA256: w.sha256}
		// Older coordinators accepted both spellings. A spelling that is already decided
		// keeps its content, and may be signed again.
		if n.Name == w.name && file.IsOfSameVersion(n.NamedFile) {
			return ""
		}
		if file.Contradicts(n.NamedFile) {
			why = fmt.Sprintf("%v has other content in this suite already, under the name %s", file, n.Name)
		}
	}
	return why
}

// namesakes returns the decided files of the same suite that have the short name of a
// wanted file. These are files that were decided under the short name itself, and files
// with a qualified name from Git releases of the same source.
func (r *reservation) namesakes(ctx context.Context, tx pgx.Tx) (map[shortName][]namesake, error) {
	c := nameColumns(r.wanted)
	for i, name := range c.names {
		c.names[i] = artifactname.Short(name)
	}
	// The two branches of the union find the two kinds of files. The regular expressions
	// normalize the source's name, and strip the three qualifiers from a qualified name.
	// OFFSET 0 makes PostgreSQL use the indexes, even with a plan from when the tables were
	// small.
	rows, err := tx.Query(ctx, `
		SELECT u.release, q.source, q.version, n.name, n.sha256, holder.source, holder.version
		  FROM (SELECT release, array_agg(name) AS names FROM unnest($1::bytea[], $2::text[]) AS w (release, name) GROUP BY release) u
		 CROSS JOIN LATERAL (SELECT q.suite, q.source, q.version FROM openings o JOIN requests q ON q.digest = o.request
		                      WHERE o.id = u.release OFFSET 0) q
		 CROSS JOIN LATERAL (
		       SELECT n.* FROM unnest(u.names) AS short (name)
		        CROSS JOIN LATERAL (SELECT sha256 FROM names WHERE suite = q.suite AND name = short.name AND bound OFFSET 0) plain
		        CROSS JOIN LATERAL (SELECT name, sha256, release FROM artifacts WHERE sha256 = plain.sha256 AND name = short.name OFFSET 0) n
		        UNION ALL
		       SELECT n.* FROM requests g
		        CROSS JOIN LATERAL (SELECT id FROM openings WHERE request = g.digest OFFSET 0) o
		        CROSS JOIN LATERAL (SELECT name, sha256, release FROM artifacts WHERE release = o.id OFFSET 0) n
		        WHERE g.suite = q.suite AND g.git_source <> '' AND g.git_source = regexp_replace(lower(q.source), '[-_.]+', '-', 'g')
		          AND substring(n.name FROM '^(?:[^@]*@){3}(.*)$') = ANY (u.names)) n
		 CROSS JOIN LATERAL (SELECT h.source, h.version FROM openings o JOIN requests h ON h.digest = o.request
		                      WHERE o.id = n.release AND h.suite = q.suite OFFSET 0) holder`, c.releases, c.names)
	if err != nil {
		return nil, err
	}
	found := map[shortName][]namesake{}
	var release attest.Digest
	var n namesake
	_, err = pgx.ForEachRow(rows, []any{digest{&release}, &n.wantedSource, &n.wantedVersion, &n.Name, digest{&n.SHA256}, &n.Source, &n.Version}, func() error {
		key := shortName{release, artifactname.Short(n.Name)}
		found[key] = append(found[key], n)
		return nil
	})
	return found, err
}
