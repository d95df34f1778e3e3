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
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// wantedName is a file name that a closing release needs in its suite.
type wantedName struct {
	release             attest.Digest
	suite, source, name string
	sha256              attest.Digest
	unversioned         bool // a Go program whose name is the same in every version
}

// reservation is what the closing releases of one transaction ask for.
type reservation struct{ wanted []wantedName }

// add asks for the names of a release. The recipe only improves the advice in a conflict,
// and may be zero.
func (r *reservation) add(release attest.Digest, suite, source string, recipe attest.Recipe, artifacts attest.Artifacts) {
	unversioned := recipe.Backend == "golang" && recipe.Parameters["names"] == ""
	for _, a := range artifacts {
		r.wanted = append(r.wanted, wantedName{release, suite, source, a.Name, a.SHA256, unversioned})
	}
}

// problem is why a release cannot have a name, or a file at all.
type problem struct {
	name   string
	bound  bool // for good; else an undecided release holds it
	why    string
	advice string // what to do if it is for good

	withdrawn bool // the file was withdrawn; else its name is taken
}

// transition replaces a closing release's transition.
func (p problem) transition(now attest.Time) coordinator.Transition {
	if p.bound {
		return coordinator.Transition{
			State:      coordinator.Conflict,
			Reason:     fmt.Sprintf("agreed, but %s%s", p.why, p.advice),
			ReasonCode: p.code(),
		}
	}
	return coordinator.Transition{
		State: coordinator.Building, Due: now.Add(reservationPause),
		Reason: fmt.Sprintf("agreed, waiting because %s", p.why),
	}
}

// code is the code of a problem that is for good.
func (p problem) code() policy.ReasonCode {
	code := policy.ReasonCode{Kind: policy.ReasonFileBlocked}
	if p.withdrawn {
		code.WithdrawnFile = outputname.Short(p.name)
	}
	return code
}

// reserve takes the names and returns the releases that cannot have theirs, or whose
// files were withdrawn. A
// name is free if nobody has it, or a release had it that ended undecided. The
// same content of the same source may be shared: that is what architecture
// independent packages do.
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
	if len(owners) < len(c.names) { // the others are somebody's; they are locked by now
		rows, err := tx.Query(ctx, `
			SELECT n.suite, n.name, n.sha256, n.source, n.held, n.bound
			  FROM names n JOIN unnest($1::text[], $2::text[]) AS u (suite, name) ON n.suite = u.suite AND n.name = u.name`, c.suites, c.names)
		if err := readOwners(rows, err, owners); err != nil {
			return nil, err
		}
	}
	return r.problems(ctx, tx, owners)
}

// confirm is reserve for releases that have taken their names. They have them
// still, unless they shared them with a release that ended meanwhile.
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

// fileName is what the content of one file is bound to.
type fileName struct{ suite, name string }

// owner is who has a file name, and with what content.
type owner struct {
	sha256 attest.Digest
	source string
	held   bool
	bound  bool
}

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

// problems tells which of the releases that ask for names cannot have them, and whose files
// were withdrawn.
func (r *reservation) problems(ctx context.Context, tx pgx.Tx, owners map[fileName]owner) (map[attest.Digest]problem, error) {
	problems := map[attest.Digest]problem{}
	for _, w := range r.wanted {
		o := owners[fileName{w.suite, w.name}]
		p := problem{name: w.name, bound: o.bound, advice: ": publish it under another name or version"}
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
		if known, ok := problems[w.release]; !ok || p.bound && !known.bound {
			problems[w.release] = p
		}
	}
	blocked, err := r.blocked(ctx, tx)
	maps.Copy(problems, blocked)
	return problems, err
}

// isDistributionPackage reports whether a file is of a kind that vendors build once for each distribution.
func isDistributionPackage(name string) bool {
	file, ok := packaging.ParseFileName(name)
	return ok && file.Kind != packaging.Wheel
}

// blocked returns the problems that a release can get even while it holds its names: a file is
// withdrawn, or decided under another spelling of its name.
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

// distinctNames returns the wanted names with one for each name, in one order for all
// transactions, so that they wait for and not on each other.
func (r *reservation) distinctNames() columns {
	slices.SortFunc(r.wanted, func(a, b wantedName) int {
		return cmp.Or(strings.Compare(a.suite, b.suite), strings.Compare(a.name, b.name),
			strings.Compare(string(a.release[:]), string(b.release[:])))
	})
	return nameColumns(slices.CompactFunc(slices.Clone(r.wanted), func(a, b wantedName) bool { return a.suite == b.suite && a.name == b.name }))
}

// columns holds wanted names column by column.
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

// freeNames lets go of the names that releases held and ended without a decision.
func freeNames(b *pgx.Batch, releases [][]byte) {
	exec(b, `UPDATE names SET held = false WHERE release = ANY($1) AND held AND NOT bound`, releases)
}
