package admin

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/repository"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/pure/offer"
)

// Rollback says which packages go back to an earlier version, and who does so.
type Rollback struct {
	// Packages are NAME, NAME=VERSION with the bad version, or files of the version that is to return.
	Packages []string
	Index    publisher.IndexName
	// Dir is the repository that reprosign publish manages, and Remote the address of a bucket or a Git branch
	// with such a repository. At most one of them is set. If both are empty, nothing is published.
	Dir, Remote string

	Reason  string   // may be empty
	Keys    []string // files with admins' keys that the person has named
	OwnKeys []string // the keys beside the configuration, which sign if Keys is empty
}

// RollBack withdraws a bad release, has the admins permit the versions before it, and publishes them. It
// makes one plan for all indexes of the repository, and checks the whole plan before it asks the person or
// signs anything. It passes the result of each index that was signed or refused to report.
//
// RollBack goes as far as the keys and the repository allow, and says what is left to do. It can be called
// again wherever it has stopped.
func (c Client) RollBack(ctx context.Context, as *publisher.Client, q Rollback, report func(*publisher.IndexResult) error) error {
	if q.Dir != "" && q.Remote != "" {
		return failure.Usagef("--dir and --remote both name the repository; pass only one of them")
	}
	downloads, err := os.MkdirTemp("", "reprosign-rollback-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(downloads) }() // The repository has its own copies.
	r := &rollback{Client: c, Rollback: q, publisher: as, conn: as.Conn, report: report, downloads: downloads}
	switch {
	case q.Remote != "":
		return as.OnRemote(ctx, q.Remote, func(site *publisher.Site) error { return r.run(ctx, site) })
	case q.Dir != "":
		return r.run(ctx, as.InDirectory(q.Dir))
	}
	return r.run(ctx, nil)
}

// rollback is a [Rollback] under way. Package offer chooses the plan; this type collects the facts for
// that choice, checks the plan, and carries it out.
type rollback struct {
	Client
	Rollback
	rollbackAttempt

	publisher *publisher.Client
	conn      *bus.Conn
	report    func(*publisher.IndexResult) error
	downloads string // a temporary directory

	confirmed *rollbackStatements // what the person has agreed to sign; nil until then
	// foundNothingBad says that an earlier attempt had no bad release, because the passed files were offered already.
	foundNothingBad bool
}

// rollbackAttempt is the state that a rollback discards if another job changes the remote.
type rollbackAttempt struct {
	site *publisher.Site // nil if nothing is published

	indexes []*indexRollback // the indexes that go back
	// bystanders are the indexes that --index leaves out, but for which the person has passed a file. They
	// take part only in the choice, so that the file selects its release.
	bystanders []*indexRollback

	requests []offer.Request
	given    []string // the paths of the files among the arguments
	// unlisted are the bad releases that no index has listed. They need no plan, but are withdrawn so that a
	// repeated job cannot publish them.
	unlisted []offer.Release
}

// indexRollback is the part of a rollback that is about one index.
type indexRollback struct {
	*rollback

	index  publisher.IndexTarget
	format *indexformat.Format
	copies map[attest.Digest]repository.Package // the package files on this machine
	facts  *rollbackFacts
	plan   *offer.Plan
}

// run makes one attempt. site is nil if nothing is to be published.
func (r *rollback) run(ctx context.Context, site *publisher.Site) error {
	r.rollbackAttempt = rollbackAttempt{site: site}
	if err := r.choose(ctx); err != nil {
		return err
	}
	if err := r.pinBadReleases(); err != nil {
		return err
	}

	statements, err := r.findMissingStatements(ctx)
	if err != nil {
		return err
	}
	r.showPlan(statements)
	// A withdrawal is hard to undo, so everything that can fail comes before it.
	if err := r.check(ctx); err != nil {
		return err
	}
	signing, err := r.prepareSigning(ctx, statements)
	if err != nil {
		return err
	}
	if err := r.askOnce(ctx, statements); err != nil {
		return err
	}
	if err := r.uploadReturning(ctx); err != nil {
		return err
	}

	defer r.warnOfOtherIndexes(ctx)
	if err := signing.sign(ctx); err != nil {
		return err
	}
	if site == nil {
		r.hintPublishing()
		return nil
	}
	return r.publish(ctx)
}

// pinBadReleases makes all attempts of a command mean the same bad releases. Another job may publish the fix
// before the next attempt, and a name or a file alone would then mean that fix.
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

// repositoryName returns the name of the repository for messages.
func (r *rollback) repositoryName() string {
	if r.Remote != "" {
		return r.site.Remote
	}
	return r.Dir
}
