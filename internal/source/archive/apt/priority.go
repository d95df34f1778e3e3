package apt

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// demotion says how far apt ranks a release below ordinary releases (apt_preferences(5)).
// apt installs the newest version from the least demoted release that has the package.
// Newer versions in more demoted releases are held back.
type demotion int

const (
	automatic    demotion = iota // priority 500
	onlyUpgrades                 // priority 100, such as backports
	notAutomatic                 // priority 1, such as experimental
)

func demotionOf(r *repoindex.Release) demotion {
	switch {
	case r.ButAutomaticUpgrades: // apt does not require NotAutomatic as well
		return onlyUpgrades
	case r.NotAutomatic:
		return notAutomatic
	default:
		return automatic
	}
}

// isPreferredTo reports whether apt prefers b to other, another version of the same
// package.
func (b *binary) isPreferredTo(other *binary) bool {
	if x, y := b.list.index.demotion, other.list.index.demotion; x != y {
		return x < y
	}
	return packaging.CompareVersions(b.version, other.version) > 0
}

// heldBackError reports that only a version in a demoted release satisfies a dependency.
type heldBackError struct{ version *binary }

func (h heldBackError) Error() string {
	return fmt.Sprintf("only %s has it, whose packages are not installed automatically", h.version.list.index)
}

// holdsBack returns a [heldBackError] if a held-back package would satisfy one of the
// alternatives, and nil otherwise.
func (p *pool) holdsBack(alts alternatives) error {
	var best *binary
	for _, b := range p.held {
		provides, _ := parseRelations(b.provides, p.architecture) // poolOf reports the error if b is used
		satisfies := slices.ContainsFunc(alts, func(r relation) bool {
			return r.name == b.name && r.admits(b.version) ||
				slices.ContainsFunc(provides, func(provided alternatives) bool { return r.name == provided[0].name && r.admits(provided[0].version) })
		})
		if satisfies && (best == nil || b.isPreferredTo(best)) {
			best = b
		}
	}
	if best == nil {
		return nil
	}
	return heldBackError{best}
}

// upgraded returns a copy of the pool that uses the held-back version named by cause, and
// any further ones that the base system then requires. This imitates the builders of
// backports, which install from backports only what they must. If cause is not a
// [heldBackError], it is returned unchanged.
func (p *pool) upgraded(cause error) (*pool, error) {
	for {
		held, ok := errors.AsType[heldBackError](cause)
		if !ok {
			return nil, cause
		}
		packages := maps.Clone(p.packages)
		packages[held.version.name] = held.version
		next, err := poolOf(p.architecture, packages, p.held)
		if err != nil {
			return nil, err
		}
		p, cause = next, next.install(p.always)
		if cause == nil {
			return p, nil
		}
	}
}
