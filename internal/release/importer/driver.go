package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
)

// driver follows releases that rebuild a package which a distribution has already
// published. If such a release ends in conflict, because the builds failed or gave other
// files, the driver requests a further try: a new release with other build settings. Each
// try claims the published files, which means that the rebuilders must reproduce them, so
// no try can lead to a signature on different bytes.
type driver struct {
	client   *submit.Client
	catalogs archive.Catalogs
	template attest.Request // the fields that all requests share
	until    bus.State      // the state at which a release needs no further try

	report func(Requested) // may be nil

	requesting sync.Mutex  // held for a further try: catalogs and requested are not safe for concurrent use
	requested  []Requested // the releases that were requested through the driver
}

// tryError wraps the error of a further try that could not be requested.
type tryError struct{ error }

// Unwrap implements errors.Unwrap.
func (e tryError) Unwrap() error { return e.error }

// drive follows the release *s and, while it ends in a conflict that is worth another try,
// replaces *s with that try. It returns nil when there is nothing left to wait for. A
// failure to request a try is a [tryError]; other errors come from
// [submit.Client.Follow] or ctx. With a zero deadline, drive does not wait, and returns
// [publisher.ErrPending] for an open release.
func (d *driver) drive(ctx context.Context, s *submit.Submitted, deadline time.Time) error {
	for {
		if !deadline.IsZero() {
			d.client.Progress.Notef("waiting for the builds of release %v; if this is interrupted, run the command again", s.Release)
		}
		status, err := d.client.Follow(ctx, s.Target(), d.until, deadline)
		if err != nil {
			return err
		}
		next, err := d.next(ctx, s.Target().Describe(status), s.Try, deadline)
		// The release needs no further try, or none is left.
		if errors.Is(err, archive.ErrLastTry) {
			return nil
		}
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return tryError{fmt.Errorf("after the conflict of release %v: %w", status.Release, err)}
		}
		next.Build = s.Build
		*s = next
	}
}

// next submits the try that follows lastTry, whose release is r. It returns
// [archive.ErrLastTry] if r needs no further try, or if none is left.
func (d *driver) next(ctx context.Context, r *query.Release, lastTry archive.Try, deadline time.Time) (submit.Submitted, error) {
	// lastTry.Name is empty if the release does not rebuild a published package.
	if r.State != bus.StateConflict || lastTry.Name == "" {
		return submit.Submitted{}, archive.ErrLastTry
	}
	if err := d.awaitCause(ctx, r, deadline); err != nil {
		return submit.Submitted{}, err
	}
	if !worthAnotherTry(r.Differences) {
		return submit.Submitted{}, archive.ErrLastTry
	}
	d.requesting.Lock()
	defer d.requesting.Unlock()
	plan, err := d.catalogs.Next(ctx, lastTry)
	if err != nil {
		return submit.Submitted{}, err
	}
	d.client.Progress.Warnf("%s %s, build %s: release %s did not reproduce the published files; retrying %s", lastTry.Name, lastTry.Version, lastTry.Packages, r.Release.Short(), plan.Try.Way)
	requests, err := d.client.RequestsFor(ctx, d.template, *plan)
	if err != nil {
		return submit.Submitted{}, err
	}
	return d.submit(ctx, requests[0], r.Release)
}

// awaitCause fills in r.Differences. It waits for the comparison of the differing files,
// which shows whether another build is worthwhile, and usually takes less time than that
// build. It waits at most a tenth of the time until deadline, to leave the rest for the
// build.
func (d *driver) awaitCause(ctx context.Context, r *query.Release, deadline time.Time) error {
	const divisor = 10
	timeout := max(0, min(query.ComparisonWait, time.Until(deadline)/divisor))
	waiting := func(_ *query.Release, expected string) {
		d.client.Progress.WaitOn(r.Title(), "its files differ; waiting at most "+timeout.Round(time.Second).String()+" for "+expected)
	}
	return query.Inquiry{Conn: d.client.Conn, Until: time.Now().Add(timeout), Waiting: waiting}.Complete(ctx, r)
}

// submit requests a release. For a further try, replaces is the release that ended in
// conflict; otherwise it is zero.
func (d *driver) submit(ctx context.Context, r submit.Request, replaces attest.Digest) (submit.Submitted, error) {
	s, err := d.client.Submit(ctx, r)
	if err != nil {
		return s, err
	}
	requested := Requested{
		Release: s.Release, Source: s.Statement.Source, Version: s.Statement.Version, Build: s.Try.Part(), Way: s.Try.Way, Replaces: replaces,
	}
	d.requested = append(d.requested, requested)
	if d.report != nil {
		d.report(requested)
	}
	return s, nil
}

// worthAnotherTry reports whether other build settings might resolve the conflict d: a
// build has failed, or the builds agree on files that differ from the published files. If
// the rebuilders disagree with each other, a person must investigate, and another try would
// hide that. Other settings also cannot fix a differing date.
func worthAnotherTry(d *bus.Differences) bool {
	if d == nil || slices.ContainsFunc(d.Files, isDisputed) || reason.DateDiffers(d) {
		return false
	}
	return len(d.Files) > 0 || slices.ContainsFunc(d.Builds, func(b bus.BuildOf) bool { return b.Outcome == attest.BuildFailed })
}

// isDisputed reports whether the rebuilders disagree about f. Not building the file counts as
// a result.
func isDisputed(f bus.DifferingFile) bool {
	// Count the distinct results that at least one rebuilder has.
	results := min(len(f.Absent), 1)
	for _, v := range f.Versions {
		results += min(len(v.Rebuilders), 1)
	}
	return results > 1
}

// Wait is like [submit.Client.Wait], for the releases of b. If a published package ends
// in conflict, Wait requests further tries while they may help, and returns the result of
// the last try. If all releases are from Git tags, it withdraws a release that is held
// because operators disagree. An error means that a try could not be requested.
func Wait(ctx context.Context, c *submit.Client, b submit.Batch, o submit.WaitOptions) ([]submit.WaitResult, error) {
	defer c.Progress.Idle()
	d := &driver{client: c, catalogs: b.Catalogs, template: b.Template, until: o.Until}
	releases := slices.Clone(b.Releases)
	// Follow all releases concurrently, so that the user sees each, and no further try
	// waits for another build.
	group, groupCtx := errgroup.WithContext(ctx)
	for i, s := range b.Releases {
		// Only a published package has a Try.Name, and can get further tries. While a
		// request is queued, its digest stands in for the release id. s.Earlier means that
		// an existing release was reused.
		switch {
		case s.Earlier:
			c.Progress.Hintf("if this is interrupted, continue with reprosign wait %v", s.Release)
		case s.Try.Name == "" && s.Release == s.Request:
			c.Progress.Notef("queued as request %v; if this is interrupted, continue with reprosign wait %[1]v", s.Request)
		case s.Try.Name == "":
			c.Progress.Notef("submitted as release %v; if this is interrupted, continue with reprosign wait %[1]v", s.Release)
		default:
			group.Go(func() error {
				switch err := d.drive(groupCtx, &releases[i], c.Deadline); {
				case errors.Is(err, apt.ErrUnavailable): // the last conflict and its cause are still of use
					c.Progress.Warnf("%v; run the command again later", err)
				case errors.As(err, new(tryError)): // c.Wait reports other errors
					return err
				}
				return nil
			})
		}
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	var targets []query.Target
	for _, s := range releases {
		targets = append(targets, s.Target())
	}
	// Withdraw a held release only for Git tags. For a tag, repeating the command requests
	// a new release; for any other source it would find the withdrawn release again.
	o.WithdrawHeld = !slices.ContainsFunc(releases, func(s submit.Submitted) bool { return s.Statement.Recipe.Backend != attest.GitBackend })
	return c.Wait(ctx, targets, o), nil
}
