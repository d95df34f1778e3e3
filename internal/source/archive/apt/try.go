package apt

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Next implements [archive.Catalog]. A try is one way to build a source, and Next plans the
// try after last, which did not reproduce the published packages.
//
// It prefers the environment that the build's .buildinfo records to a guessed environment,
// even if that file was not available for the last try. If the guesses are used up while a
// service for .buildinfo files or snapshots is unavailable, it returns that error instead
// of [archive.ErrLastTry].
func (a *Catalog) Next(ctx context.Context, last archive.Try) (*archive.Plan, error) {
	if last.Packages == archive.OfPKGBUILD { // pacman's try; an apt archive may have a source of the same name
		return nil, archive.ErrLastTry
	}
	// Choose the next way in the recorded environment: first without tests, then exactly as
	// recorded.
	recorded := last.Build
	recorded.Way = archive.RecordedWithoutTests
	switch last.Way {
	case archive.Recorded:
		return nil, archive.ErrLastTry
	case archive.RecordedWithoutTests:
		recorded.Way = archive.Recorded
	default:
	}
	plans, recordedErr := a.planPublished(ctx, last.Name, last.Version, recorded)
	if recordedErr == nil {
		return &plans[0], nil
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	p, err := a.nextGuess(ctx, last)
	if errors.Is(err, archive.ErrLastTry) && errors.Is(recordedErr, ErrUnavailable) {
		return nil, fmt.Errorf("its recorded environment is still to be tried: %w", recordedErr)
	}
	return p, err
}

// nextGuess plans the next try with the newest packages: first without the archive's
// updates, then with tests. It skips a way that would change nothing. The error wraps
// [archive.ErrLastTry] if no way is left or the archives no longer have the source.
func (a *Catalog) nextGuess(ctx context.Context, last archive.Try) (*archive.Plan, error) {
	// Do not guess once the recorded environment has been tried.
	if last.Way == archive.RecordedWithoutTests {
		return nil, archive.ErrLastTry
	}
	s, err := a.find(last.Name, last.Version)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", archive.ErrLastTry, err)
	}
	worthSkippingUpdates, err := a.updatesMatter(s, last.Packages)
	next := last.Build
	switch {
	case err != nil:
		return nil, err
	case last.Way == archive.Usual && worthSkippingUpdates:
		next.Way = archive.WithoutUpdates
	// If the user has set the build options, they decide whether the tests run, so this
	// way would repeat an earlier build.
	case last.Way != archive.WithTests && last.Options == "":
		next.Way = archive.WithTests
	default:
		return nil, archive.ErrLastTry
	}
	plans, err := a.planPublished(ctx, last.Name, last.Version, next)
	if errors.Is(err, archive.ErrReplaced) {
		return nil, fmt.Errorf("%w: %w", archive.ErrLastTry, err)
	}
	if err != nil {
		return nil, err
	}
	return &plans[0], nil
}

// updatesMatter reports whether the build dependencies of s can be installed without the
// updates in its archive, and the resulting environment differs from the usual one.
func (a *Catalog) updatesMatter(s *source, packages archive.Packages) (bool, error) {
	with, err := a.environment(s.list.index, s.needs, s.String(), archive.Build{Packages: packages})
	if err != nil {
		return false, err
	}
	without, err := a.environment(s.list.index, s.needs, s.String(), archive.Build{Packages: packages, Way: archive.WithoutUpdates})
	if errors.Is(err, errDependencies) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return !slices.EqualFunc(with.List.Packages, without.List.Packages, func(x, y buildenv.Package) bool { return x.File == y.File }), nil
}
