package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// UploadPackages ensures that the site has the new packages and can take the new indexes.
// [Plan.Execute] does that too, so call it only to learn of a failure earlier.
func (p *Plan) UploadPackages(ctx context.Context) error {
	if !slices.ContainsFunc(p.drafts, func(d *draft) bool { return d.request != nil }) {
		return nil
	}
	return p.state.Site.uploadPackages(ctx)
}

// Execute gets the indexes that [Plan.Check] has written signed, and delivers them to clients.
// After [publisher.ErrRefused] the refused index is not published, but an earlier index or
// round may be.
func (p *Plan) Execute(ctx context.Context) error {
	removals := p.findRemovals()
	for _, d := range p.drafts {
		for ; d.err == nil && d.round < len(d.Rounds); d.round++ {
			d.result, d.err = d.publish(ctx)
		}
		if d.err == nil {
			d.err = d.prune()
		}
		if d.err != nil && !(p.outlastsRefusals() && concernsOneIndex(d.err)) {
			break
		}
	}
	if len(p.refused()) > 0 {
		if !p.IsAtomic {
			removals.warnOfCounterparts()
		}
		return p.explainRefusals(ctx, false)
	}
	if err := p.state.Site.deliver(ctx, p); err != nil {
		return err
	}
	removals.warnOfCounterparts()
	return p.checkProducts(ctx)
}

// publish gets the index of the current round signed, publishes it in the local directory, and
// reports the result. It returns a result only together with an error.
func (d *draft) publish(ctx context.Context) (*signindex.Result, error) {
	if rounds := len(d.Rounds); rounds > 1 {
		d.client.Progress.Notef("round %d of %d adds %s, because the signer reads only some packages at once", d.round+1, rounds, words.Count(len(d.Rounds[d.round]), "package"))
	}
	if d.round > 0 {
		if err := d.write(ctx); err != nil {
			return nil, err
		}
	}
	for d.request != nil {
		// Another job takes over a signed index only if the site has its packages.
		if err := d.site.uploadPackages(ctx); err != nil {
			return nil, err
		}
		// From here on, the index may be signed even if this process ends.
		if err := d.repo.Keep(d.request.Submission.Request.Payload); err != nil {
			return nil, err
		}
		prepared := d.prepareAhead()
		result, err := d.request.Sign(ctx)
		prepared()

		mayRedate := d.mayRedate(err)
		err = d.settle(ctx, result, err, !mayRedate)
		switch {
		case err == nil:
			return nil, d.reportPublished(ctx, result)
		case !mayRedate:
			return result, err
		}
		d.client.Progress.Warnf("another run or directory has published %v with this Date or a later one, or the policy has changed; retrying", d.Name())
		if err := d.redate(ctx); err != nil {
			return nil, err
		}
	}
	return d.keepPublished(ctx)
}

// prepareAhead starts the steps of publishing that need no signature. They examine every package
// and list, so they run while the signer works. The returned function waits for them.
func (x *IndexState) prepareAhead() (wait func()) {
	var preparing sync.WaitGroup
	preparing.Go(func() {
		x.repo.RepairModes(x.client.Progress.Warnf)
		x.repo.Prepare()
	})
	return preparing.Wait
}

// settle publishes the pending index if signing has ended without an error, and discards it
// after a refusal. After any other error the index stays pending, for the next run to finish.
// result and outcome come from [signindex.Request.Sign]. isFinal is false if the caller writes
// the index again with a later date.
func (x *IndexState) settle(ctx context.Context, result *signindex.Result, outcome error, isFinal bool) error {
	if outcome == nil {
		result.Written = []string{x.site.Place().String()}
		outcome = x.repo.Publish()
		if outcome == nil {
			return nil
		}
	}
	if result != nil {
		result.Written = nil // Clients do not see the files of an unpublished index.
	}
	if errors.Is(outcome, remote.ErrChanged) { // The request was not stored.
		outcome = x.errOvertaken(outcome)
	}
	if !errors.Is(outcome, publisher.ErrRefused) {
		return outcome
	}
	// The signer requires increasing dates. Wait until the clock has passed a used date, so
	// that the next run gets a later one and no state needs to be kept.
	if pending, _ := x.repo.Pending(); isFinal && result != nil && result.HasUsedDate {
		clock := x.client.Clock
		if err := clock.Sleep(ctx, min(pending.Date.Sub(clock.Now()), maxAhead)+time.Second); err != nil {
			return err
		}
	}
	return cmp.Or(x.repo.Discard(), outcome)
}

// errOvertaken turns cause, which says what another job has changed, into the refusal of the
// index. It still matches [remote.ErrChanged].
func (x *IndexState) errOvertaken(cause error) error {
	return failure.Mark(x.site.Place().stalef("%v", cause), remote.ErrChanged)
}

// reportPublished reports the result of the index that was just published, and makes that index
// the one that the next round follows.
func (d *draft) reportPublished(ctx context.Context, result *signindex.Result) error {
	after, err := d.repo.Packages()
	if err != nil {
		return fmt.Errorf("the index is published, but its changes cannot be shown: %w", err)
	}
	// Another tool's index can have its packages in the component that repeats main here.
	before := withTwinAsMain(d.listed.Entries(), repodir.TwinOfMain(d.index.Parsed.Content))
	difference := history.Between(d.Format, before, after)
	result.Changes = append([]history.Update{}, difference.Updates()...) // Nil would mean unknown.
	if !d.change.IsRollback {
		d.warnOfHiddenFiles(difference, d.earlier)
	}
	for _, e := range withoutFilesOf(d.known, after) {
		result.Left = append(result.Left, e.File)
	}
	slices.Sort(result.Left)
	d.warnOfContradicted(ctx, result)

	for _, f := range difference.Added() {
		d.earlier[f.Name] = true
	}
	d.changed = append(d.changed, result.Changes...)
	d.follows = result.Request
	d.listed = &Listing{Content: d.index.Parsed.Content, Packages: after}
	d.known = after
	d.cache.Last = signindex.SignedFrom(d.Name(), result.Request, d.listed.Content, after)
	return d.site.report(d.withResumed(result))
}

// keepPublished ends a round that needs no new index. It applies the changes to package files,
// such as added signatures, and adds any missing evidence. It fails like
// [draft.checkPublished].
func (d *draft) keepPublished(ctx context.Context) (*signindex.Result, error) {
	d.warnOfOlderGiven()
	d.repo.RepairModes(d.client.Progress.Warnf)
	if err := d.repo.Publish(); err != nil {
		return nil, err
	}
	q, err := d.publishedRequest()
	if err != nil {
		return nil, err
	}
	if err := q.ServePublished(ctx); err != nil {
		return nil, err
	}
	if !d.isChecked {
		if result, err := d.checkPublished(ctx); err != nil {
			return result, err
		}
	}
	if resumed := d.withResumed(nil); resumed != nil {
		return nil, d.site.report(resumed)
	}
	return nil, nil
}

// prune deletes the package files that no index in the directory has listed for the time in
// [Change.Prune]. Call it only when the published index is the last signed index.
func (d *draft) prune() error {
	if d.change.Prune == nil {
		return nil
	}
	listed, err := listedByAll(d.repo, d.place.Dir, d.Format)
	if err != nil {
		return failure.Advise(fmt.Errorf("the index is published, but no file was pruned: %w", err), "fix that, and run this command again")
	}
	deleted, waiting, err := d.repo.Prune(listed, d.client.Clock.Now(), *d.change.Prune)
	reportDeleted(d.client.Progress, deleted)
	// A publication that adds packages usually leaves unlisted files that are not due yet.
	if waiting > 0 && len(deleted) == 0 && len(d.change.Add) == 0 {
		d.client.Progress.Notef("kept %s for clients with an older index; a later run with --prune deletes files that have been out of the index for long enough", words.Count(waiting, "unlisted file"))
	}
	return err
}

// listedByAll returns the files that the indexes in a directory list, whichever tool wrote them.
func listedByAll(r *repodir.Repository, dir string, format *indexformat.Format) (map[string]bool, error) {
	for _, found := range repodir.Find(dir, format.Name) {
		// A note is the request of an index that is written, but not yet published.
		if found.Note != nil {
			return nil, fmt.Errorf("a run that publishes %s has not finished, and may need any file", found.Name)
		}
	}
	return r.ListedByAll()
}

// reportDeleted sends one note that lists the pruned files. For an rpm it omits the
// directories, whose names are digests.
func reportDeleted(progress publisher.Progress, files []string) {
	var names []string
	for _, file := range files {
		if at, err := pkgname.ParseRPMPath(file); err == nil {
			file = at.FileName
		}
		names = append(names, words.Plain(file))
	}
	if len(names) > 0 {
		progress.Notef("deleted %s, which no index lists", signindex.AbbreviateList(names))
	}
}
