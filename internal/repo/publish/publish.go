// Package publish implements reprosign publish. It changes the packages of a repository in a
// directory or on a remote, gets the new indexes signed, and delivers them to clients.
//
// A publication has three phases, which [Run] shows in order. [Read] returns the [State] of the
// repository and of the server. [NewPlan] decides, without I/O, what the next indexes build on
// and what changes in them. [Plan.Check] and [Plan.Execute] carry that out. Package rollback
// takes the same steps, and has the admins sign between the last two.
package publish

import (
	"context"
	"os"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// Change is what the user asks for.
//
// The last signed index can differ from the index in the repository, for example if another job
// has published from another copy. A publication in a directory is then refused. A publication
// on a remote continues the served index, and takes over what other jobs have uploaded.
// Supersede and Restore override both.
type Change struct {
	Dir string
	// Remote, if set, is the address of a bucket or a Git branch that holds the repository.
	// It is used instead of Dir.
	Remote string

	Name        signindex.Name // selects the indexes
	Add, Remove []string       // package files
	Fields      []string       // of a Release file, as NAME=VALUE
	Keep        string         // how many versions of each package are listed, or "all"; "" changes nothing
	// Prune, if set, is how long a package file stays in the repository when no index lists it.
	Prune *time.Duration

	// Supersede continues the repository's index, and undoes the changes of a later signed one.
	Supersede bool
	// Restore first resets the repository to the packages of the last signed index. Add may
	// then also name directories in which to look for the files of these packages.
	Restore bool

	// IsRollback marks Add and Remove as the exact change of a rollback, which goes back to
	// an older version of a package: no added file replaces another file, and a file to
	// remove may be gone already.
	IsRollback bool
	// Awaited holds the base names of older files that the admins allow as part of this
	// change, by a permission or by withdrawing a later version. [Plan.Check] accepts their
	// versions, and [Plan.Execute] waits for a limited time until the signer does.
	Awaited []string

	// Confirm, if not nil, asks the user to confirm a doubtful restore.
	Confirm func(ctx context.Context, question string) (bool, error)
	// AcceptsLosses is set by --yes. It allows an index that cuts existing clients off,
	// such as an index without their component, a new file that some machines would miss or
	// should not get, and a doubtful restore.
	AcceptsLosses bool
}

// Run applies change to each index that it concerns; one repository can serve both debs and
// rpms. It passes to report the result of each index that is signed or refused. An index with
// more new rpms than the signer reads at once is signed in several rounds, each with its own
// result.
//
// Run fails unless the added packages, or higher versions of their major versions, are listed.
// It also fails, after it has published, if their release has dropped a format; see
// [Plan.checkProducts].
func Run(ctx context.Context, c *publisher.Client, change Change, report func(*signindex.Result) error) error {
	site, err := OpenSite(c, change, report)
	if err != nil {
		return err
	}
	defer site.Close()
	for {
		err := runOnce(ctx, site, change)
		if again, err := site.Restart(ctx, err); !again {
			return err
		}
	}
}

// runOnce is one publication from its beginning to its end.
func runOnce(ctx context.Context, site Site, change Change) (err error) {
	if err := site.Load(ctx); err != nil {
		return err
	}
	targets, err := site.chooseTargets(change)
	if err != nil {
		return err
	}

	state, err := Read(ctx, site, targets)
	if err != nil {
		return err
	}
	defer func() { err = state.Close(ctx, err) }()
	if err := state.FinishPending(ctx); err != nil {
		return err
	}
	edits, err := state.ReadEdits(ctx, change)
	if err != nil {
		return err
	}

	plan, err := NewPlan(state, edits)
	if err != nil {
		return err
	}
	if err := plan.Check(ctx); err != nil {
		return err
	}
	return plan.Execute(ctx)
}

// validate refuses flags that contradict each other.
func (c Change) validate() error {
	switch {
	case c.Prune != nil && *c.Prune < 0:
		return failure.Usagef("--prune is negative; pass the time for which unlisted files are kept, such as 7d")
	case c.Restore && c.Supersede:
		return failure.Usagef("--restore continues the last signed index, and --supersede undoes it; pass only one of them")
	}
	return nil
}

// mayReplace reports whether the user has allowed the publication to replace the existing index.
func (c Change) mayReplace() bool { return c.Supersede || c.Restore }

// withoutCopies returns c without the directories in c.Add, and these directories. A restore
// searches them for missing package files.
func (c Change) withoutCopies() (_ Change, copies []string) {
	if !c.Restore {
		return c, nil
	}
	paths := c.Add
	c.Add = nil
	for _, name := range paths {
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			copies = append(copies, name)
		} else {
			c.Add = append(c.Add, name)
		}
	}
	return c, copies
}
