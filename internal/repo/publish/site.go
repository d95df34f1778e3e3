package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// A Site is the place from which clients get a repository: a directory, or a remote, which is a
// bucket or a Git branch. Indexes are always read and written in a local directory, which for a
// remote is a temporary copy. A package in that copy is an empty stand-in until Fetch
// downloads it.
//
// A command calls Load, does its work, and passes the outcome to Restart, until that returns
// false. It calls Close at the end.
type Site interface {
	signindex.Site

	// Place returns where the repository is.
	Place() Place
	// Load makes the current indexes available in the local directory.
	Load(ctx context.Context) error
	// Restart reports whether the command is to begin again with Load, because outcome shows
	// that another job has interfered. Otherwise it returns the command's error.
	Restart(ctx context.Context, outcome error) (again bool, err error)
	// Close deletes temporary files.
	Close()

	// publisher returns the client whose messages name this site.
	publisher() *publisher.Client

	// These serve [Read].

	// chooseTargets returns the indexes that change concerns.
	chooseTargets(change Change) ([]signindex.Target, error)
	// open opens and locks the index of t that clients know as name. The error may wrap
	// [repodir.ErrInUse].
	open(ctx context.Context, t signindex.Target, name string) (*repodir.Repository, error)
	// standIns returns the paths of the packages that Fetch would have to download.
	standIns() []string
	// completeState adds to s what the site's part of the plan needs.
	completeState(ctx context.Context, s *State) error

	// These serve [NewPlan], and do no I/O.

	// arrange sets the site's defaults in p and its steps, and may drop steps.
	arrange(p *Plan) error
	// start decides which index s builds on, if the site lacks the last signed index.
	start(s *Step) error

	// These serve [Plan.Check] and [Plan.Execute].

	// stage notes the packages of the index that r has just written.
	stage(r *repodir.Repository) error
	// explain returns refusal, the error of the refused drafts, with advice. It returns
	// an error for Restart instead if another job has caused the refusal.
	explain(ctx context.Context, refusal error, refused []*draft) error
	// uploadPackages ensures that the site has the staged packages, and can take an index.
	uploadPackages(ctx context.Context) error
	// report passes a result to the user, but not before clients get its index.
	report(result *signindex.Result) error
	// deliver gives clients the indexes that are published in the local directory.
	deliver(ctx context.Context, p *Plan) error
}

// OpenSite returns the site that change names, without contacting it. The site passes the
// result of each signed or refused index to report.
func OpenSite(c *publisher.Client, change Change, report func(*signindex.Result) error) (Site, error) {
	if err := change.validate(); err != nil {
		return nil, err
	}
	own := *c
	own.Progress = withoutRepeats(c.Progress)
	own.Clock = cmp.Or[publisher.Clock](c.Clock, publisher.SystemClock{})
	if change.Remote != "" {
		return openRemote(&own, change, report)
	}
	return &directory{client: &own, change: change, show: report}, nil
}

// withoutRepeats returns a Progress that passes each note, hint and warning to p only once.
// Messages would repeat because the indexes of one repository share some, and because an index
// may have to be written again.
func withoutRepeats(p publisher.Progress) publisher.Progress {
	if p == nil {
		return nil
	}
	var sent sync.Map
	return func(e publisher.Event) {
		if e.Kind == publisher.Note || e.Kind == publisher.Hint || e.Kind == publisher.Warning {
			if _, wasSent := sent.LoadOrStore(e, true); wasSent {
				return
			}
		}
		p(e)
	}
}

// Place names a repository in messages and in suggested commands.
type Place struct {
	Dir    string // the repository, or the local copy of a remote
	Remote string // the remote's address without secrets, or "" for a directory
}

// String returns the place as the user has named it.
func (p Place) String() string { return cmp.Or(p.Remote, p.Dir) }

// Arguments returns the arguments with which reprosign publish names the place.
func (p Place) Arguments() []string {
	if p.Remote != "" {
		return []string{"--remote", p.Remote}
	}
	return []string{p.Dir}
}

// Flags returns the flags with which reprosign rollback names the place.
func (p Place) Flags() []string {
	if p.Remote != "" {
		return []string{"--remote", p.Remote}
	}
	return []string{"--dir", p.Dir}
}

// ErrStale means that a repository does not have the last signed index.
var ErrStale = errors.New("does not have the last signed index")

// stalef returns a refusal that wraps [ErrStale].
func (p Place) stalef(format string, args ...any) error {
	return publisher.Refusedf("%v %w: %s", p, ErrStale, fmt.Sprintf(format, args...))
}

// ErrWrongPlace marks the error about a place that has no index, or the index of another
// repository.
var ErrWrongPlace = errors.New("the repository is in another place")

// AdviseWrong marks err, which says that p lacks the repository, with [ErrWrongPlace], and adds
// advice.
//
// The advice deliberately mentions neither --restore nor --supersede. In the wrong place,
// either flag gets an index signed that the real repository lacks, and --supersede also
// drops the packages of all other products.
func (p Place) AdviseWrong(err error) error {
	err = failure.Mark(err, ErrWrongPlace)
	err = failure.Advise(err, "only if no place has the repository any more, see docs/guides/repositories.md#restore-a-lost-repository")
	return p.adviseAnother(err)
}

// adviseAnother adds to err the advice to correct the directory or the address.
func (p Place) adviseAnother(err error) error {
	if p.Remote == "" {
		return failure.Advise(err, "the directory is probably not the one that has the repository; name the directory from which your users get their packages")
	}
	return failure.Advise(err, "REMOTE in the job, or --remote, probably points to another place than the repository; "+
		"use the address from which your users get their packages, which is the same for all products of the suite; "+
		"if the tagged workflow sets REMOTE, commit the change and tag a new version")
}
