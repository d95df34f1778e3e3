package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// gitColumns returns the values of git_source and git_commit, which are empty for a request
// that is not from Git.
func gitColumns(r attest.Request) (source, commit string) {
	from, ok := r.Recipe.Git()
	if !ok {
		return "", ""
	}
	return policy.NormalName(r.Source), from.Commit
}

// otherCommit is a request of the same source that names another commit.
type otherCommit struct {
	version, commit string
	release         attest.Digest // its decided release, or else its newest; zero if none is opened yet
	decided         bool
}

// checkTagNotMoved returns a [bus.KindConflict] error if r is from Git, and the same
// version is already open or decided with another commit. Its lock lasts until the
// transaction ends, so two coordinators cannot accept different commits concurrently. A
// request that has ended must pass this check again before it is revived.
func checkTagNotMoved(ctx context.Context, tx pgx.Tx, r attest.Request) error {
	source, commit := gitColumns(r)
	if source == "" {
		return nil
	}
	if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock(hashtextextended($1, 0))`, "commits of "+r.Suite+" "+source); err != nil {
		return err
	}
	// Use one statement, so that a release that is decided concurrently is seen either as
	// open or as decided.
	rows, err := tx.Query(ctx, `
		SELECT q.version, q.git_commit, shown.id, coalesce(shown.decided, false)
		  FROM requests q JOIN request_progress p ON p.request = q.digest
		  LEFT JOIN LATERAL (
		       SELECT o.id, r.decided_at IS NOT NULL AS decided FROM openings o JOIN releases r ON r.id = o.id
		        WHERE o.request = q.digest ORDER BY decided DESC, o.attempt DESC LIMIT 1) shown ON true
		 WHERE q.suite = $1 AND q.git_source = $2 AND q.git_source <> '' AND q.git_commit <> $3 AND (p.open OR shown.decided)
		 ORDER BY 4 DESC, q.stored_at`, r.Suite, source, commit)
	others, err := collect(rows, err, func(row pgx.CollectableRow) (o otherCommit, err error) {
		err = row.Scan(&o.version, &o.commit, digest{&o.release}, &o.decided)
		return o, err
	})
	for _, o := range others {
		// Different spellings of a version, such as 1.2.0-rc.1 and 1.2rc1, count as the
		// same.
		if pkgname.SamePythonVersion(o.version, r.Version) {
			return bus.Errorf(bus.KindConflict, "the tag was moved: version %s is now commit %.64s, but %s", r.Version, commit, o.explain())
		}
	}
	return err
}

// explain describes the conflict with o, and how to resolve it.
func (o otherCommit) explain() string {
	switch {
	case o.decided: // its file names stay taken, so a withdrawal would not help
		return fmt.Sprintf("release %v has decided commit %.64s; tag a new version", o.release, o.commit)
	case o.release.IsZero():
		return fmt.Sprintf("a release of commit %.64s is being opened or is queued; tag a new version, or withdraw it; reprosign list --state queued shows its id", o.commit)
	}
	return fmt.Sprintf("release %v is open with commit %.64s; tag a new version, or first run reprosign withdraw for that release", o.release, o.commit)
}
