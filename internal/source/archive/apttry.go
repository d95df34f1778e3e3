package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/buildenv"
)

// Next implements [Catalog]. The recorded environment comes before every guess, also if it was
// unknown at the last try. While a service is unavailable, no try is the last one.
func (a *Apt) Next(ctx context.Context, last Try) (*Plan, error) {
	if last.Packages == ofPKGBUILD { // a suite may have both formats, and a name in both
		return nil, ErrLastTry
	}
	recorded := last.Build
	switch recorded.Way = RecordedWithoutTests; last.Way {
	case Recorded:
		return nil, ErrLastTry
	case RecordedWithoutTests:
		recorded.Way = Recorded
	default:
	}
	plans, unrecorded := a.planPublished(ctx, last.Name, last.Version, recorded)
	if unrecorded == nil {
		return &plans[0], nil
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	p, err := a.nextGuess(ctx, last)
	if errors.Is(err, ErrLastTry) && errors.Is(unrecorded, ErrUnavailable) {
		return nil, fmt.Errorf("its recorded environment is still to be tried: %w", unrecorded)
	}
	return p, err
}

// nextGuess skips ways that would change nothing. A source that has left the archives has none.
func (a *Apt) nextGuess(ctx context.Context, last Try) (*Plan, error) {
	if last.Way == RecordedWithoutTests {
		return nil, ErrLastTry
	}
	s, err := a.find(last.Name, last.Version)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLastTry, err)
	}
	matter, err := a.updatesMatter(s, last.Packages)
	next := last.Build
	switch {
	case err != nil:
		return nil, err
	case last.Way == Usual && matter:
		next.Way = WithoutUpdates
	case last.Way != WithTests && last.Options == "":
		next.Way = WithTests
	default:
		return nil, ErrLastTry
	}
	plans, err := a.planPublished(ctx, last.Name, last.Version, next)
	if errors.Is(err, errReplaced) {
		return nil, fmt.Errorf("%w: %w", ErrLastTry, err)
	}
	if err != nil {
		return nil, err
	}
	return &plans[0], nil
}

// updatesMatter reports whether a source can be built without the updates of its archive, and
// then with other packages.
func (a *Apt) updatesMatter(s *source, packages Packages) (bool, error) {
	with, err := a.environment(s.list.index, s.needs, s.String(), Build{Packages: packages})
	if err != nil {
		return false, err
	}
	without, err := a.environment(s.list.index, s.needs, s.String(), Build{Packages: packages, Way: WithoutUpdates})
	if errors.Is(err, errDependencies) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return !slices.EqualFunc(with.List.Packages, without.List.Packages, func(x, y buildenv.Package) bool { return x.File == y.File }), nil
}
