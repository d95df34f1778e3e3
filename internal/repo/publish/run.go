package publish

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/repo/evidencedir"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// maxAhead is how far the date of an index may lie in the future. apt tolerates up to ten
// seconds.
const maxAhead = 5 * time.Second

// maxRedates bounds how often a run writes its index again with a later date, each time at
// least one second later. That is enough to pass the date of another run's index, which can
// be maxAhead in the future.
const maxRedates = int(maxAhead/time.Second) + 1

// checkTimeout bounds the signer's check of an index that is already published. The signer
// takes at most 50 seconds.
const checkTimeout = time.Minute

// publishRun holds the state of [All] for one index. A run opens the
// repository, checks its [base] (the index from which it starts), writes the next index,
// gets it signed, and publishes it. A run that adds many rpm packages has several rounds,
// each with its own publishRun and its own signed index.
//
// The repository is either a directory, or the local copy of a remote (a bucket or a Git
// branch).
//
// [publishRun.publish] does the work of one round. Under the repository's lock, it finds
// the [startingPoint] once, and then calls [publishRun.attempt], repeatedly if the index
// needs a later date.
type publishRun struct {
	*publisher.Client

	request Publication
	target  signindex.Target
	format  *indexformat.Format

	// continuation is what the next index takes over from a remote. It is nil for a
	// directory, and after the first round.
	continuation *continuation
	needsIndex   bool // set if the dry run has found that the index changes

	isListed map[string]bool                    // the rpm packages of request.Add that the last signed index has already
	verified map[attest.Digest]*evidence.Report // cache of [publishRun.verifyOnce], by release id
	cache    repodir.Cache

	// The remaining fields are set by [publishRun.withRepository] and the work that it
	// calls.
	evidenceWriter *evidencedir.Writer
	repo           *repodir.Repository
	resumed        *signindex.Result // result of an interrupted run that this run has finished; usually nil
	// inspected describes the files that the user wants to add, for warnings about them.
	inspected []repodir.PackageFile
	changes   []history.Update // what has changed for clients; nil until recordChanges has recorded an index
}

// startingPoint is the state from which each attempt of a run begins. A refusal discards
// all changes to the repository, so every attempt applies this state again.
type startingPoint struct {
	base      *base
	migration *migration // nil unless the run replaces another tool's index
	// supersedes is true if the run ignores the last signed index, and continues its own.
	supersedes  bool
	fields      []deb822.Field
	awaitListed func() []repoindex.Entry // returns the entries that clients get now
}

// checkMayCreate returns an error if the run must not start a new repository. It is called
// before the directory is created, so that a mistyped name leaves nothing behind.
func (run *publishRun) checkMayCreate(ctx context.Context) error {
	if _, err := run.newBase("").check(ctx, run.request.Supersede); err != nil {
		return err
	}
	// pacman, the only self-contained format, is exempt, because its scripts create an
	// empty repository by publishing no packages.
	if len(run.request.Add) == 0 && !run.format.SelfContained {
		return failure.Advise(failure.Usagef("there is no directory %s, and no package to add", run.request.Dir),
			"check its name; to publish an empty repository, create the directory first")
	}
	return nil
}

// publish locks the repository, publishes the next index, and prunes old files.
func (run *publishRun) publish(ctx context.Context, evidenceWriter *evidencedir.Writer) (*signindex.Result, error) {
	return run.withRepository(ctx, evidenceWriter, func(ctx context.Context, start *startingPoint) (*signindex.Result, error) {
		result, err := run.attemptUntilDateFits(ctx, start)
		if err != nil {
			return result, err
		}
		// Prune only after a success, when the published index is the last signed index.
		return result, run.prune()
	})
}

// withRepository opens and locks the repository, finds the starting point, reviews the
// files to add, and calls work. It closes the repository afterwards.
func (run *publishRun) withRepository(ctx context.Context, evidenceWriter *evidencedir.Writer, work func(context.Context, *startingPoint) (*signindex.Result, error)) (_ *signindex.Result, err error) {
	run.evidenceWriter = evidenceWriter
	run.repo, run.resumed, err = run.open(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, run.closeRepository()) }()
	signindex.WarnIfLost(ctx, run.Client, run.format.EvidencePath(run.repo.Current()))
	start, err := run.findStartingPoint(ctx)
	if err != nil {
		return nil, err
	}
	// Let the background read end before the repository is closed.
	defer start.awaitListed()
	if err := run.reviewGiven(start); err != nil {
		return nil, err
	}
	return work(ctx, start)
}

func (run *publishRun) findStartingPoint(ctx context.Context) (*startingPoint, error) {
	m, err := run.findMigration(ctx)
	if err != nil {
		return nil, err
	}
	runBase := run.newBase(run.repo.Base())
	supersedes, err := runBase.begin(ctx)
	if err != nil {
		return nil, err
	}
	if m == nil {
		run.warnOfUnseenIndex(runBase)
	}
	fields := slices.Concat(runBase.defaultFields(), runBase.inheritedFields(ctx), run.request.fields)
	return &startingPoint{base: runBase, migration: m, supersedes: supersedes, fields: fields, awaitListed: runBase.prefetchListed(m)}, nil
}

// attemptUntilDateFits calls attempt, and retries up to maxRedates times while the index is
// refused because it needs a later date. It leaves the pause between attempts to
// [signindex.Request.finish].
func (run *publishRun) attemptUntilDateFits(ctx context.Context, start *startingPoint) (*signindex.Result, error) {
	for redates := 0; ; redates++ {
		isFirst := redates == 0
		result, err := run.attempt(ctx, start, isFirst)
		if !needsLaterDate(err) || redates == maxRedates {
			return result, err
		}
		if isFirst {
			run.Progress.Warnf("another run or directory has published %v with this Date or a later one, or the policy has changed; retrying", run.target.Name())
		}
	}
}

func needsLaterDate(err error) bool {
	return errors.Is(err, publisher.ErrRefused) && reason.OfError(err) == bus.CodeLaterDate
}

// attempt writes the next index, gets it signed, and publishes it. If nothing has changed,
// it keeps the published index. isFirst is false in a retry; see [publishRun.writeNext].
func (run *publishRun) attempt(ctx context.Context, start *startingPoint, isFirst bool) (*signindex.Result, error) {
	x, err := run.writeNext(ctx, start, isFirst)
	if err != nil {
		return nil, err
	}
	before := start.awaitListed()
	if x == nil {
		run.warnOfOlderGiven(before)
		return run.keepPublished(ctx)
	}
	if err := run.uploadPackages(ctx); err != nil {
		return nil, err
	}
	q, err := run.newReadableRequest(ctx, x)
	if err != nil {
		return nil, err
	}
	awaitDifference := run.compareAhead(before, x)
	result, err := run.signAndPublish(ctx, q, start.base)
	if err != nil {
		return result, err
	}
	run.recordChanges(awaitDifference)
	result.Left = start.base.findLeft(before, x)
	return result, nil
}

// writeNext writes the next index and returns it, or returns nil if no new index is needed.
// If isFirst is true, it also checks the effect on existing clients.
func (run *publishRun) writeNext(ctx context.Context, start *startingPoint, isFirst bool) (*signindex.Index, error) {
	if err := run.resetTo(ctx, start); err != nil {
		return nil, err
	}
	path, err := run.writeIndex(ctx)
	if err != nil {
		return nil, err
	}
	// An empty path means that no new index is needed.
	if err := run.stagePackages(); err != nil || path == "" {
		return nil, err
	}
	if isFirst {
		if err := start.base.checkClients(path, start.migration); err != nil {
			return nil, err
		}
	}
	return readWritten(run.repo, path)
}

// findLeft returns the files that have left the index, which are those that the newly
// published index x no longer lists. before holds the entries that clients got until then.
func (b *base) findLeft(before []repoindex.Entry, x *signindex.Index) []string {
	warn := b.Progress.Warnf
	switch {
	case b.request.site.isRemote():
		// The run has already named the files of other jobs that it leaves out.
		warn = func(string, ...any) {}
	case b.last != nil:
		before = b.last.Packages // Another copy of the directory may have served the last signed index.
	}
	return signindex.ListedOf(before).LeftOut(x, b.repo.Current(), warn)
}

// resetTo sets the packages and the fields of the next index to those of start, before the
// run applies its own changes.
func (run *publishRun) resetTo(ctx context.Context, start *startingPoint) error {
	if start.supersedes {
		// Write a new index even without changes, so that this directory has the last
		// signed index.
		run.repo.Renew()
	}
	if run.request.Restore {
		if err := start.base.resetToLast(ctx, run.repo); err != nil {
			return err
		}
	} else if last := start.base.last; last != nil {
		// For pacman, this dates the next index after the last signed one. It does nothing
		// for other formats.
		run.repo.FollowDateOf(last.Content)
	}
	if start.migration != nil {
		// Have the next index replace the other tool's index.
		run.repo.Succeed(start.migration.old, time.Now())
	}
	for _, f := range start.fields {
		run.repo.SetField(f)
	}
	// A directory has no continuation, and a restore has taken its packages from the last
	// signed index above.
	if run.continuation == nil || run.request.Restore {
		return nil
	}
	return run.continueServed()
}

// keepPublished ends a run that needs no new index. It returns the result of
// [publishRun.checkPublished] if there is one, and otherwise run.resumed.
func (run *publishRun) keepPublished(ctx context.Context) (*signindex.Result, error) {
	run.repo.RepairModes(run.Progress.Warnf)
	// Without a new index, Publish applies only the changes to package files, such as added
	// signatures.
	if err := run.repo.Publish(); err != nil {
		return run.resumed, err
	}
	refusedResult, err := run.checkPublished(ctx)
	return cmp.Or(refusedResult, run.resumed), err
}

// checkPublished adds any missing evidence for the published index, and requests the
// signer's current verdict on it. It returns a result and [publisher.ErrRefused] if the index lists a
// package that must no longer be listed. If the verdict is unavailable, it only warns,
// because a run that changes nothing does not need the signer.
func (run *publishRun) checkPublished(ctx context.Context) (*signindex.Result, error) {
	x, err := readWritten(run.repo, run.repo.Current())
	if err != nil {
		return nil, err
	}
	q, err := run.newRequest(x, run.target.Name())
	if err != nil {
		return nil, err
	}
	if err := q.ServePublished(ctx); err != nil {
		return nil, err
	}
	checkCtx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	result, err := q.Preview(checkCtx)
	switch {
	case err == nil || ctx.Err() != nil: // The index has passed, or the run is canceled.
		return nil, ctx.Err()
	case result != nil && result.Verdict != nil: // The signer refuses some packages.
		return result, failure.Advise(err, "clients still get the published index; to remove a package from it without a replacement, pass --remove FILE")
	}
	run.Progress.Warnf("the published index was not checked for withdrawn packages: %v", err)
	return nil, nil
}

// signAndPublish records q as the repository's pending request, so that a later run can
// finish it after an interruption. It then gets the index signed and publishes it.
func (run *publishRun) signAndPublish(ctx context.Context, q *signindex.Request, runBase *base) (*signindex.Result, error) {
	if err := run.repo.Keep(q.Submission.Request.Payload); err != nil {
		return nil, err
	}
	q.Base = runBase
	return run.finish(ctx, q, run.repo, func(*signindex.FilesDatabase) (*bus.IndexStatus, error) { return q.Decide(ctx, run.AwaitPackages) })
}

// readWritten is like [signindex.Read], for an index that r has written. It uses r to locate the
// packages, and reuses r's cached entries if there are any.
func readWritten(r *repodir.Repository, path string) (*signindex.Index, error) {
	x, err := signindex.Read(path)
	if err != nil {
		return nil, err
	}
	x.PathOf = r.Path
	if entries, isCached := r.CachedEntries(x.Parsed); isCached {
		x.Entries = func() ([]repoindex.Entry, error) { return entries, nil }
	}
	return x, nil
}

// newRequest returns the request for an index in the run's directory.
func (run *publishRun) newRequest(x *signindex.Index, as signindex.Name) (*signindex.Request, error) {
	q, err := signindex.NewRequest(run.Client, x, as)
	if err != nil {
		return nil, err
	}
	q.EvidenceWriter = run.evidenceWriter
	q.Origin = run.request.origin()
	q.Cache = run.request.signedRPMs
	return q, nil
}

// origin describes p for the request of its index.
func (p Publication) origin() *signindex.Origin {
	o := &signindex.Origin{Dir: p.Dir, Name: p.Name, Command: p.commandStart(), Added: map[string]string{}, IsRollback: p.IsRollback, Awaited: p.Awaited}
	for _, added := range slices.Backward(p.Add) { // Of two files with one name, the first counts.
		o.Added[filepath.Base(added)] = cmp.Or(p.originals[added], added)
	}
	if p.site.isRemote() {
		o.Fetch = p.site.fetch
	}
	return o
}

// newReadableRequest returns the request for the written index x, or a refusal if the
// signer would be unable to parse x. For a cached rpm index it checks the cached entries.
// It parses any other index again, and meanwhile uploads the index's files, which takes
// about as long.
func (run *publishRun) newReadableRequest(ctx context.Context, x *signindex.Index) (*signindex.Request, error) {
	q, err := run.newRequest(x, run.target.Name())
	if err != nil {
		return nil, err
	}
	if entries, isCached := run.repo.CachedEntries(x.Parsed); isCached {
		return q, refuseUnreadableIndex(rpmindex.CheckEntries(entries))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var uploading sync.WaitGroup
	defer uploading.Wait()
	uploading.Go(func() { q.UploadAhead(ctx) })
	if _, err := x.ReadListing(); err != nil {
		cancel()
		return nil, refuseUnreadableIndex(err)
	}
	return q, nil
}

// refuseUnreadableIndex returns the refusal for an error in reading a written index, or nil if err is nil.
func refuseUnreadableIndex(err error) error {
	if err == nil {
		return nil
	}
	return failure.Advise(publisher.Refusedf("the signer could not read the new index, so nothing is changed: %w", err), "leave out the package, or split the repository if it is too large")
}

// finish calls decide to get the pending index of r signed, and publishes it. The pending
// index is the one that was written and stored with Keep, but is not published yet. If the
// index is refused, finish discards it. After any other error the index stays pending, for
// the next run to finish.
func (run *publishRun) finish(ctx context.Context, q *signindex.Request, r *repodir.Repository, decide func(*signindex.FilesDatabase) (*bus.IndexStatus, error)) (*signindex.Result, error) {
	var preparing sync.WaitGroup // These steps examine every package and list, so they run while the signer works.
	preparing.Go(func() {
		r.RepairModes(q.Progress.Warnf)
		r.Prepare()
	})
	mayHaveUsedDate := false
	result, err := q.SignAndWrite(ctx, func(files *signindex.FilesDatabase) (*bus.IndexStatus, error) {
		status, err := decide(files)
		// The index's date is known to be unused only if the signer refused some of its
		// packages and no decision was logged.
		mayHaveUsedDate = status != nil && (status.LogIndex != nil || !signindex.RefusesPackages(status))
		return status, err
	})
	preparing.Wait()
	if err == nil {
		result.Written = []string{run.request.place()}
		return result, r.Publish()
	}
	if result != nil {
		result.Written = nil // Clients do not see the files of an unpublished index.
	}
	if !errors.Is(err, publisher.ErrRefused) {
		return result, err
	}
	// The signer requires increasing dates, and a decision uses up its date even if it is
	// never signed. Wait until the clock has passed that date, so that the next index gets
	// a later date and no state needs to be kept.
	if pending, _ := r.Pending(); mayHaveUsedDate {
		if err := retry.Sleep(ctx, min(time.Until(pending.Date), maxAhead)+time.Second); err != nil {
			return result, err
		}
	}
	if discardErr := r.Discard(); discardErr != nil {
		return result, discardErr
	}
	return result, err
}

// closeRepository sends the repository's warnings, such as about a removed file that it
// could not delete, and closes it.
func (run *publishRun) closeRepository() error {
	for _, warning := range run.repo.Warnings() {
		run.Progress.Warnf("%s", warning)
	}
	return run.repo.Close()
}
