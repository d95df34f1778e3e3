package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/lookup"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/retry"
	"github.com/reprosign/reprosign/internal/words"
)

// pollInterval is the pause between two looks at the open releases.
const pollInterval = 5 * time.Second

// scheduler requests sources, and keeps the number of open releases within a limit.
type scheduler struct {
	driver

	memory       *memory
	maxOpen      int
	buildOptions string

	open      []publisher.Submitted // releases of this run and earlier ones that may still be open
	postponed []publisher.Submitted // conflicts whose next try could not be requested
	done, all int                   // sources
}

func (r *scheduler) run(ctx context.Context, sources []source) (*Result, error) {
	var err error
	if r.open, err = r.memory.openReleases(); err != nil {
		return nil, err
	}
	if err := r.look(ctx); err != nil {
		return nil, err
	}
	failed := 0
	for i, s := range sources {
		r.done, r.all = i, len(sources)
		switch err := r.request(ctx, s); {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case bus.KindOf(err) == bus.KindUnavailable || bus.KindOf(err) == bus.KindDenied:
			return nil, fmt.Errorf("%s: %w", s.Name, err)
		case err != nil: // of this source alone
			failed++
			r.client.Progress.Warnf("%s %s was not requested, the next run retries it: %v", s.Name, s.Version, err)
		}
	}
	result := &Result{Requested: len(sources) - failed, Failed: failed, Releases: r.requested}
	if failed > 0 && failed == len(sources) {
		return result, errors.New("none of the sources could be requested")
	}
	return result, nil
}

// request requests those builds of a source that were not requested before.
func (r *scheduler) request(ctx context.Context, s source) error {
	if r.memory.has(s) { // through another package URL of this run
		return nil
	}
	build := archive.Build{Packages: s.only, Options: r.buildOptions}
	if missing := r.memory.missing(s); len(missing) == 1 {
		build.Packages = missing[0]
	}
	plans, err := s.from.Plan(ctx, archive.Target{Name: s.Name, Version: s.Version, Build: build})
	if err != nil {
		return err
	}
	requests, err := r.client.RequestsFor(ctx, r.template, plans...)
	if err != nil {
		return err
	}
	for i, request := range requests {
		if err := r.awaitRoom(ctx, request.Statement.Source); err != nil {
			return err
		}
		submitted, err := r.submit(ctx, request)
		if err != nil {
			return err
		}
		r.open = append(r.open, submitted)
		if err := errors.Join(r.saveOpen(), plans[i].Discard()); err != nil {
			return err
		}
	}
	return r.memory.add(s)
}

// awaitRoom waits until another release may be opened.
func (r *scheduler) awaitRoom(ctx context.Context, next string) error {
	for len(r.open) >= r.maxOpen {
		r.client.Progress.Activityf("%d of %d done; %d releases are open; next is %s", r.done, r.all, len(r.open), next)
		if err := r.look(ctx); err != nil {
			return err
		}
		if len(r.open) >= r.maxOpen {
			r.client.Progress.Wait(words.Count(r.maxOpen, "release") + " open, as many as --open allows")
			if err := retry.Sleep(ctx, pollInterval); err != nil {
				return err
			}
		}
	}
	r.client.Progress.Activityf("%d of %d done; %s", r.done, r.all, next)
	return nil
}

// look forgets the releases that have ended. A further try takes the place of its release.
func (r *scheduler) look(ctx context.Context) error {
	var open []publisher.Submitted
	for _, s := range r.open {
		switch err := r.drive(ctx, &s, time.Time{}); {
		case err == nil:
		case ctx.Err() != nil || bus.KindOf(err) == bus.KindUnavailable:
			return err
		case errors.As(err, new(tryError)):
			r.postponed = append(r.postponed, s)
			r.client.Progress.Warnf("%s %s could not be requested with other build settings, the next run retries it: %v", s.Try.Name, s.Try.Version, err)
		case errors.Is(err, lookup.ErrUnknown) || bus.KindOf(err) == bus.KindNotFound:
			if slices.Contains(r.requested, s.Release) { // a new release is shown only once it is in the log
				open = append(open, s)
			}
		case errors.Is(err, publisher.ErrPending):
			open = append(open, s)
		default:
			return err
		}
	}
	r.open = open
	return r.saveOpen()
}

func (r *scheduler) saveOpen() error {
	return r.memory.setOpenReleases(slices.Concat(r.open, r.postponed))
}
