package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/buildenv"
)

// Way is a guess at how published packages were built: an archive does not say it.
type Way string

// The ways, in the order in which they are tried. Files of import hold these words.
const (
	// Usual skips the tests, which can take many times as long as the build.
	Usual Way = ""
	// WithoutUpdates also leaves out the source's own archive, if that is used with others. Some
	// security updates were built with the release alone.
	WithoutUpdates Way = "without other updates"
	// WithTests runs the tests. Some of them change files that are packed.
	WithTests Way = "with its tests"
)

// Try is one build of published packages, as [Apt.Published] is asked for it.
type Try struct {
	Build

	Name, Version string
}

// ErrLastTry means that no other way to build is left.
var ErrLastTry = errors.New("no other way to build it is left")

// Next plans the try after one that did not give the published packages. It skips ways that would
// change nothing. It returns [ErrLastTry] after the last way, or if the source has left the archives.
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
	plans, err := a.Published(ctx, last.Name, last.Version, next)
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
