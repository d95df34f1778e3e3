package store

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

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
