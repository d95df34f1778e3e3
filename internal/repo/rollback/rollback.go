// Package rollback implements reprosign rollback. It withdraws a bad release, and publishes
// the packages that the index would have offered without it. Begin with [Run].
package rollback

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// Options holds the arguments of [Run].
type Options struct {
	// Packages are the command's arguments. Each is NAME, NAME=VERSION with the bad
	// version, or the path of a package file to go back to.
	Packages []string
	Index    signindex.Name
	// Dir is the repository that reprosign publish manages, and Remote the address of a bucket or a Git branch
	// with such a repository. At most one of them is set. If both are empty, nothing is published.
	Dir, Remote string

	Reason  string   // may be empty
	Keys    []string // the admin key files that the user passed
	OwnKeys []string // the keys beside the configuration, which sign if Keys is empty
}

// Run withdraws a bad release, signs the admins' permission for the previous versions
// where that is required, and publishes them through pub. A repository has one index, or
// two if it serves both apt and rpm. Run makes one plan for the selected indexes, and
// checks the whole plan before it prompts the user or signs anything. It calls report with
// the result of each index that was signed or refused.
//
// Run goes as far as the available keys and the repository allow, and reports the
// remaining steps. Calling it again resumes an interrupted rollback.
func Run(ctx context.Context, c statement.Client, pub *publisher.Client, q Options, report func(*signindex.Result) error) error {
	if q.Dir != "" && q.Remote != "" {
		return failure.Usagef("--dir and --remote both name the repository; pass only one of them")
	}
	downloads, err := os.MkdirTemp("", "reprosign-rollback-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(downloads) }() // The repository has its own copies.
	r := &rollback{Client: c, Options: q, publisher: pub, conn: pub.Conn, downloads: downloads}
	if q.Dir == "" && q.Remote == "" {
		return r.run(ctx)
	}
	r.site, err = publish.OpenSite(pub, publish.Change{Dir: q.Dir, Remote: q.Remote, IsRollback: true}, report)
	if err != nil {
		return err
	}
	defer r.site.Close()
	for {
		if again, err := r.site.Restart(ctx, r.run(ctx)); !again {
			return err
		}
	}
}

// rollback is the state of one call of [Run]. Package history chooses the plan;
// this type collects the facts for that choice, checks the plan, and carries it out.
//
// The embedded Options has the user's arguments. They and the fields declared here last
// for the whole call. The embedded rollbackAttempt is reset by each call of
// [rollback.run].
type rollback struct {
	statement.Client
	Options
	rollbackAttempt

	publisher *publisher.Client
	conn      *bus.Conn
	site      publish.Site // nil if nothing is published
	downloads string       // a temporary directory

	confirmed *rollbackStatements // the statements that the user has confirmed; nil until then
	// foundNothingBad is true if the previous attempt found no bad release, for example
	// because the index already offered the files that the user passed.
	foundNothingBad bool
}

// rollbackAttempt is the state of one attempt. If another job changes the remote meanwhile,
// the rollback discards this state and starts again.
type rollbackAttempt struct {
	state *publish.State // nil without a site

	indexes []*indexRollback // the indexes that go back
	// bystanders are the indexes that do not go back, for example because --index excludes
	// them, but for which the user has passed a package file. They take part only in the
	// choice of the plan, so that the other index goes back to the release of that file.
	bystanders []*indexRollback

	requests []history.Request // the parsed arguments
	given    []string          // the paths of the files among the arguments
	// unlisted are the bad releases that no index has listed, as far as the server's history
	// of the indexes shows. They need no plan, but are withdrawn so that a repeated job
	// cannot publish them.
	unlisted []history.Release
}

// indexRollback is the part of a rollback that is about one index.
type indexRollback struct {
	*rollback

	index  signindex.Target
	served *publish.IndexState // nil without a site
	host   bus.HostRecord      // what the server knows in its place; zero with a site
	format *indexformat.Format
	copies map[attest.Digest]repodir.Package // the package files on this machine
	facts  *rollbackFacts                    // the history of the index, from which the plan is chosen
	plan   *history.Plan                     // set by [rollback.choose]
}

// run makes one attempt at the rollback. It chooses what returns, and then publishes that like
// [publish.Run], with the admins' signatures between the check and the execution.
func (r *rollback) run(ctx context.Context) (err error) {
	r.rollbackAttempt = rollbackAttempt{}
	targets, err := r.findTargets(ctx)
	if err != nil {
		return err
	}
	if r.publishes() {
		if r.state, err = publish.Read(ctx, r.site, targets); err != nil {
			return err
		}
		defer func() { err = r.state.Close(ctx, err) }()
	}

	if err := r.choose(ctx, targets); err != nil {
		return r.unlessOvertaken(ctx, err)
	}
	if err := r.pinBadReleases(); err != nil {
		return err
	}
	statements, err := r.findMissingStatements(ctx)
	if err != nil {
		return err
	}
	r.showPlan(statements)

	// A withdrawal is hard to undo, so the checks and uploads come before it.
	plan, err := r.check(ctx)
	if err != nil {
		return err
	}
	signing, err := r.prepareSigning(statements)
	if err != nil {
		return err
	}
	if err := r.confirmOnce(ctx, statements); err != nil {
		return err
	}
	if r.publishes() {
		if err := plan.UploadPackages(ctx); err != nil {
			return err
		}
	}

	defer r.warnOfOtherIndexes(ctx)
	// If other admins still have to sign a permission, the error tells the user how to finish.
	if err := signing.sign(ctx); err != nil {
		return err
	}
	r.hintForges(ctx)
	if !r.publishes() {
		r.hintPublishing()
		return nil
	}
	return r.execute(ctx, plan)
}

// unlessOvertaken returns err, or an error for [publish.Site.Restart] if err may come from
// another job's new index.
func (r *rollback) unlessOvertaken(ctx context.Context, err error) error {
	if r.publishes() {
		if overtaken := r.state.CheckIsCurrent(ctx); errors.Is(overtaken, remote.ErrChanged) {
			return failure.Advise(overtaken, "run the command again")
		}
	}
	return err
}

// pinBadReleases rewrites r.Packages to name the bad versions explicitly, so that later
// attempts roll back the same releases. Another job may publish the fix before the next
// attempt, and a bare name or file would then select that fix. For the same reason, it
// fails if this attempt finds a bad release although the previous attempt found none.
func (r *rollback) pinBadReleases() error {
	hasBad := slices.ContainsFunc(r.participants(), func(x *indexRollback) bool { return len(x.plan.Releases) > 0 })
	if hasBad && r.foundNothingBad {
		err := errors.New("there was nothing to roll back, but another job has published a release meanwhile; nothing was withdrawn")
		return failure.Advise(err, "if that release is bad too, run `%s`", r.command(r.arguments()...))
	}
	r.foundNothingBad = !hasBad
	r.Packages = r.arguments()
	return nil
}

// publishes reports whether the command changes a repository itself.
func (r *rollback) publishes() bool { return r.site != nil }

// place returns where the repository is, or the zero value if nothing is published.
func (r *rollback) place() publish.Place {
	if !r.publishes() {
		return publish.Place{}
	}
	return r.site.Place()
}
