package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
)

// pollInterval is the pause between two status checks of the open releases.
const pollInterval = 5 * time.Second

// scheduler requests rebuilds of source packages, and keeps the number of open releases
// within a limit. When a release ends in conflict, its [driver] may replace it with a
// further try, a request with other build settings. The state file records the requests for
// later runs.
type scheduler struct {
	driver

	state        *stateFile
	maxOpen      int
	buildOptions string

	open        []submit.Submitted // releases of this run and earlier ones that may still be open
	postponed   []submit.Submitted // conflicts whose next try could not be requested
	faulty      []source           // sources that have failed because of their own files
	knownFaulty int                // how many of the faulty sources an earlier run has recorded; they cause no error
	done, all   int                // progress, in sources
}

// run requests sources. It first polls the releases that earlier runs have left open, which
// may request further tries.
//
// If it fails after it has requested a release, it returns both the result and the error.
// If it has requested no release, it also returns an error if a source has failed that no
// earlier run has recorded as faulty.
func (r *scheduler) run(ctx context.Context, sources []source) (*Result, error) {
	var err error
	if r.open, err = r.state.openReleases(); err != nil {
		return nil, err
	}
	result := &Result{}
	err = r.poll(ctx)
	if err == nil {
		err = r.requestAll(ctx, sources, result)
	}
	if err == nil {
		err = r.state.addFaulty(r.faulty)
	}
	result.Releases = r.requested
	switch {
	case len(result.Releases) > 0:
	case err != nil:
		return nil, err
	case result.Failed > r.knownFaulty:
		err = errors.New("none of the sources could be requested")
	}
	return result, err
}

// requestAll requests sources in order, and counts the outcomes in result. It continues
// after an error that concerns only one source, and returns any other error.
func (r *scheduler) requestAll(ctx context.Context, sources []source, result *Result) error {
	for i, s := range sources {
		if r.state.has(s) { // already requested through another argument or package URL
			continue
		}
		r.done = i
		r.all = len(sources)
		switch err := r.request(ctx, s); {
		case err == nil:
			result.Requested++
		case ctx.Err() != nil:
			return ctx.Err()
		case bus.KindOf(err) == bus.KindUnavailable || bus.KindOf(err) == bus.KindDenied || errors.As(err, new(stateError)):
			return fmt.Errorf("%s: %w", s.Name, err)
		case errors.Is(err, archive.ErrUnbuildable):
			if err := r.passOver(s, err, result); err != nil {
				return err
			}
		default: // The error concerns only this source.
			result.Failed++
			r.recordFailure(s, err)
			r.client.Progress.Warnf("%s was not requested, the next run retries it: %v", strings.TrimSpace(s.Name+" "+s.Version), err)
		}
	}
	return nil
}

// recordFailure adds s to r.faulty if err is due to the package itself, so that a malformed
// package does not fail every later run. It does not record a source that no archive lists
// (a mistyped name), an outage, or a fault of this machine, because these can be fixed.
func (r *scheduler) recordFailure(s source, err error) {
	_, isErrno := errors.AsType[syscall.Errno](err)
	isMachineFault := isErrno && !errors.Is(err, fs.ErrNotExist)
	isOutage := fetch.Temporary(err) || errors.Is(err, apt.ErrUnavailable)
	isUnlisted := s.Archive == ""
	if isUnlisted || isMachineFault || isOutage {
		return
	}
	r.faulty = append(r.faulty, s)
	if r.state.seen[markFaulty+stateKey(s)] {
		r.knownFaulty++
	}
}

// passOver records that rebuilders cannot build s, so that later runs skip this version. A
// release of it would publicly show a failed build, although the package may be
// reproducible.
func (r *scheduler) passOver(s source, why error, result *Result) error {
	result.PassedOver = append(result.PassedOver, PassedOver{Source: s.Name, Version: s.Version, Reason: why.Error()})
	r.client.Progress.Warnf("passed over %v", why)
	// Only pacman sources are reported as unbuildable, and Together is their only build.
	return r.state.add(s, archive.Together)
}

// stateError wraps a failure to record a request in the state file. It ends the run,
// because further requests would not be recorded either.
type stateError struct{ error }

// Unwrap implements errors.Unwrap.
func (e stateError) Unwrap() error { return e.error }

// request requests the builds of s that were not requested before. A Debian source can have
// two builds, for its architecture-dependent and its independent packages. request records
// each build at once, because the next one may wait a long time until fewer than maxOpen
// releases are open.
func (r *scheduler) request(ctx context.Context, s source) error {
	build := archive.Build{Packages: s.only, Options: r.buildOptions}
	// If just one build is still to be requested, plan only that build.
	if missing := r.state.missing(s); len(missing) == 1 {
		build.Packages = missing[0]
	}
	plans, err := s.from.Plan(ctx, archive.Target{Name: s.Name, Version: s.Version, Build: build, Unattended: true})
	if err != nil {
		return err
	}
	if err := r.checkAllowed(plans[0]); err != nil {
		return err
	}
	requests, err := r.client.RequestsFor(ctx, r.template, plans...)
	if err != nil {
		return err
	}
	var requested []archive.Packages
	for i, request := range requests {
		if err := r.awaitRoom(ctx, request.Statement.Source); err != nil {
			return err
		}
		// The zero digest means that this is a first try, which replaces no release.
		submitted, err := r.submit(ctx, request, attest.Digest{})
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(r.open, func(o submit.Submitted) bool { return o.Release == submitted.Release }) {
			r.open = append(r.open, submitted)
		}
		requested = append(requested, cmp.Or(request.Try.Packages, archive.Together))
		err = r.saveOpen()
		if err == nil {
			err = r.state.addPart(s, requested[i])
		}
		if err != nil {
			return stateError{err}
		}
		// Delete the plan's temporary files from the cache.
		if err := plans[i].Discard(); err != nil {
			return err
		}
	}
	// Record the whole source as requested, including any build for which there was no
	// separate plan.
	return r.state.add(s, append(r.state.missing(s), requested...)...)
}

// checkAllowed checks the request for p against the policy, if the publisher is limited to
// certain sources. If this check refuses a source, the run skips only that source. If the
// coordinator refused it, this run and every later run would stop at that source.
func (r *scheduler) checkAllowed(p archive.Plan) error {
	own, err := r.client.Policy.Publisher(r.template.Publisher)
	if err != nil || slices.Contains(own.Sources, "*") {
		return nil //nolint:nilerr // The coordinator reports an unknown publisher.
	}
	statement, err := p.Request(r.template)
	if err != nil {
		return err
	}
	if len(p.Published) > 0 {
		statement.Claim = attest.Digest{1} // a placeholder; the published files are downloaded and claimed later
	}
	return r.client.Policy.Admit(statement)
}

// awaitRoom waits until another release may be opened. An urgent release does not wait.
func (r *scheduler) awaitRoom(ctx context.Context, nextSource string) error {
	for len(r.open) >= r.maxOpen && !r.client.Urgent {
		r.client.Progress.Activityf("%d of %d done; %d releases are open; next is %s", r.done, r.all, len(r.open), nextSource)
		if err := r.poll(ctx); err != nil {
			return err
		}
		if len(r.open) >= r.maxOpen {
			r.client.Progress.Wait(words.Count(r.maxOpen, "release") + " open, as many as --open allows")
			if err := retry.Sleep(ctx, pollInterval); err != nil {
				return err
			}
		}
	}
	r.client.Progress.Activityf("%d of %d done; %s", r.done, r.all, nextSource)
	return nil
}

// poll checks the open releases once. It drops those that have ended, and replaces a
// conflict with its next try if there is one. It saves the list even after an error, so
// that a later run knows the new tries. After the first error, the remaining releases stay
// in the list unchecked.
func (r *scheduler) poll(ctx context.Context) (err error) {
	var open []submit.Submitted
	for _, s := range r.open {
		stays := true
		if err == nil {
			stays, err = r.pollRelease(ctx, &s)
		}
		if stays {
			open = append(open, s)
		}
	}
	r.open = open
	return errors.Join(err, r.saveOpen())
}

// pollRelease checks the release *s once, without waiting, and may replace *s with a
// further try. It reports whether *s may still be open. If the try cannot be requested, it
// adds *s to r.postponed for the next run, and reports false.
func (r *scheduler) pollRelease(ctx context.Context, s *submit.Submitted) (open bool, err error) {
	switch err := r.drive(ctx, s, time.Time{}); {
	case err == nil:
		return false, nil
	case ctx.Err() != nil || bus.KindOf(err) == bus.KindUnavailable:
		return true, err
	case errors.As(err, new(tryError)):
		r.postponed = append(r.postponed, *s)
		r.client.Progress.Warnf("%s %s could not be requested with other build settings, the next run retries it: %v", s.Try.Name, s.Try.Version, err)
		return false, nil
	case errors.Is(err, query.ErrUnknown) || bus.KindOf(err) == bus.KindNotFound:
		// The coordinator shows a new release only once it is in the log. So an unknown
		// release counts as open if this run has requested it.
		if slices.ContainsFunc(r.requested, func(q Requested) bool { return q.Release == s.Release }) {
			return true, nil
		}
		r.client.Progress.Warnf("the coordinator does not know release %s; if it was restored from a backup, request its package again with reprosign submit",
			strings.TrimSpace(s.Release.Short()+" "+s.Try.Name+" "+s.Try.Version))
		return false, nil
	case errors.Is(err, publisher.ErrPending):
		return true, nil
	default:
		return true, err
	}
}

// saveOpen stores the releases that the next run must poll.
func (r *scheduler) saveOpen() error {
	return r.state.setOpenReleases(slices.Concat(r.open, r.postponed))
}
