package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/buildenv"
)

// Next implements [Catalog]. It skips ways that would change nothing. A source that has left the
// archives has no further try.
func (a *Apt) Next(ctx context.Context, last Try) (*Plan, error) {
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
