package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// downloadPatience is how long a rollback waits for a rebuilder to begin the upload of an old file.
const downloadPatience = time.Minute

// Rollback says which packages go back to an earlier version, and who does so.
type Rollback struct {
	// Packages are NAME, NAME=VERSION with the bad version, or files of the version that is to return.
	Packages []string
	Index    publisher.IndexName
	Dir      string // the repository that reprosign publish manages; if it is empty, nothing is published
	Reason   string // may be empty
	Keys     []string

	// Program begins the commands in hints, as the person has to type it.
	Program string
}

// rollback is a [Rollback] under way.
type rollback struct {
	Client
	Rollback

	publisher *publisher.Client
	conn      *bus.Conn
	index     publisher.IndexTarget
	format    *indexformat.Format
	listed    []repoindex.Entry // by the last signed index
	history   *indexHistory
}

// RollBack withdraws the listed version of some packages, has the files of the version before it exempted, and
// publishes them. It goes as far as the keys and the directory allow, and says what is left to do. It can be
// called again wherever it has stopped. The result is nil unless an index was signed or refused.
func (c Client) RollBack(ctx context.Context, as *publisher.Client, q Rollback) (*publisher.IndexResult, error) {
	r := &rollback{Client: c, Rollback: q, publisher: as, conn: as.Conn}
	if err := r.readIndex(ctx); err != nil {
		return nil, err
	}
	plans, err := r.makePlans(ctx)
	if err != nil {
		return nil, err
	}
	statements, err := r.findMissingStatements(ctx, plans)
	if err != nil {
		return nil, err
	}
	r.showPlans(plans, statements)
	downloads, err := os.MkdirTemp("", "reprosign-rollback-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(downloads) }() // The repository has its own copies.
	// Nothing is signed before the old files are here, because the person may have to choose another version.
	if err := r.fetchMissing(ctx, plans, downloads); err != nil {
		return nil, err
	}
	if err := r.sign(ctx, plans, statements); err != nil {
		return nil, err
	}
	if r.Dir == "" {
		r.hintPublishing(plans)
		return nil, nil
	}
	return r.publish(ctx, plans)
}

func (r *rollback) readIndex(ctx context.Context) (err error) {
	r.index, err = r.publisher.FindIndex(r.Index, r.Dir)
	if err != nil {
		return err
	}
	if r.Dir != "" && !r.index.IsPublishedIn(r.Dir) {
		err := failure.Usagef("%s has no repository that reprosign publish has written for %v", r.Dir, r.index.Name())
		// A restore comes last, because on the wrong machine it signs an index that the real repository lacks.
		err = failure.Advise(err, "only if no machine has the repository any more, first run `%s publish %s --restore`", r.Program, words.Shell(r.Dir))
		err = failure.Advise(err, "if another tool manages the repository, leave out --dir; otherwise check the name of the directory")
		return failure.Advise(err, "if the repository is on another machine, such as CI, leave out --dir here; the command then says how to finish there")
	}
	r.format, err = indexformat.Lookup(r.index.Index.Format)
	if err != nil {
		return err
	}
	last, err := r.publisher.LastSigned(ctx, r.index)
	if err != nil {
		return err
	}
	if last == nil {
		return failure.Usagef("%v has never been signed, so there is nothing to roll back", r.index.Name())
	}
	if _, err := r.publisher.VerifySigned(ctx, last); err != nil {
		return err
	}
	r.listed = last.Packages
	r.history = &indexHistory{conn: r.conn, name: bus.IndexName(r.index.Name())}
	return nil
}

func (r *rollback) fetchMissing(ctx context.Context, plans []*rollbackPlan, dir string) error {
	if r.Dir == "" {
		return nil
	}
	downloader := *r.publisher
	if soon := time.Now().Add(downloadPatience); soon.Before(downloader.Deadline) {
		downloader.Deadline = soon
	}
	for _, p := range plans {
		for _, f := range p.returning {
			if f.path != "" {
				continue
			}
			path, err := downloader.FetchPackage(ctx, r.index, f.sha256, dir)
			if errors.Is(err, publisher.ErrNoCopy) {
				return failure.Advise(fmt.Errorf("%s is not in %s, and cannot be downloaded; nothing was changed: %w", f.name, r.Dir, err),
					"copy it into this directory from a mirror, a backup or a machine's package cache, and run `%s`", r.command(r.Dir, append(r.argumentsOf(plans), f.name)...))
			}
			if err != nil {
				return err
			}
			f.path = path
		}
	}
	return nil
}

// sign asks the person, and signs what is missing. It fails unless the admins have then signed everything.
func (r *rollback) sign(ctx context.Context, plans []*rollbackPlan, s *rollbackStatements) error {
	if s.count() == 0 {
		return nil
	}
	reason := r.reasonFor(s.plans)
	if len(reason) > attest.MaxReason {
		return failure.Usagef("--reason is too long: with the names of the packages it has %d bytes, at most %d allowed", len(reason), attest.MaxReason)
	}
	if len(r.Keys) == 0 {
		return failure.Advise(failure.Newf(failure.Denied, "a rollback requires an admin's key, and there is none beside the configuration; nothing was changed"),
			"an admin runs `%s --key KEY`, here or, without --dir, on another publisher's machine", r.command(r.Dir, r.argumentsOf(plans)...))
	}
	key, err := loadKey(r.Keys[0], r.publisher.Policy, attest.RoleAdmin)
	if err != nil {
		return err
	}
	if err := r.confirm(ctx, "Roll back?"); err != nil {
		return err
	}
	if err := r.withdrawAll(ctx, s, key, reason); err != nil {
		return err
	}
	pending, err := r.exemptAll(ctx, s, reason)
	if err != nil {
		return err
	}
	if pending != nil {
		return r.errMissingSignatures(plans, pending, s.file)
	}
	r.Done("the coordinator has accepted the admins' signatures")
	return nil
}

// reasonFor returns the public reason of the withdrawals and the exemption.
func (r *rollback) reasonFor(plans []*rollbackPlan) string {
	reason := fmt.Sprintf("rollback of %v", plans[0])
	if len(plans) > 1 {
		reason += " and of " + words.Count(len(plans)-1, "other package")
	}
	if r.Reason != "" {
		reason += ": " + r.Reason
	}
	return reason
}

func (r *rollback) publish(ctx context.Context, plans []*rollbackPlan) (*publisher.IndexResult, error) {
	change := publisher.Publication{Dir: r.Dir, Name: r.index.Name(), IsRollback: true}
	for _, p := range plans {
		for _, f := range p.returning {
			change.Add = append(change.Add, f.path)
			change.Awaited = append(change.Awaited, filepath.Base(f.path))
		}
		// The bad files are deleted, so that clients with an older index cannot install them either.
		change.Remove = append(change.Remove, fileNames(p.leaving())...)
	}
	// Even without a change, this finishes a run that was interrupted after its index was signed.
	result, err := r.publisher.Publish(ctx, change)
	if err == nil {
		r.reportResult(plans)
		return result, nil
	}
	if errors.Is(err, publisher.ErrStale) {
		return result, failure.Advise(err, "the admins have signed the rollback, but it is not published; get the current repository, for example with a new download "+
			"from your object store, and run `%s` with that directory", r.command(r.Dir, r.argumentsOf(plans)...))
	}
	var others []string
	if result != nil {
		others = slices.DeleteFunc(slices.Clone(result.ToRollBack), func(p string) bool { return slices.Contains(change.Add, p) })
	}
	if len(others) > 0 {
		all := slices.Concat(r.argumentsOf(plans), others)
		return result, failure.Advise(err, "these packages must go back in the same index: `%s`", r.command(r.Dir, all...))
	}
	return result, failure.Advise(err, "the admins have signed the rollback, but it is not published; to finish it, run `%s`", r.command(r.Dir, r.argumentsOf(plans)...))
}
