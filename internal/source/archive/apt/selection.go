package apt

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// selection is a set of packages that can be installed together, and the state of the
// dependency resolver. Like apt, the resolver is greedy: it considers only the pool's
// version of each package, and chooses the first alternative that can be installed.
type selection struct {
	pool   *pool
	chosen map[string]*binary
	// fixed holds the chosen packages that have no alternative. Other chosen packages may
	// be removed in favor of a package that conflicts with them, unless they are active.
	fixed  map[*binary]bool
	active map[*binary]bool // packages whose dependencies are being installed
	// conflicts maps a package name to the relations by which chosen packages exclude it.
	conflicts map[string][]conflict
	// failed records why a package could not be installed, so that it is not tried again.
	failed    map[*binary]error
	unsettled bool // a package was removed or failed to install, so settle must run
}

// conflict is a relation by which a package excludes others.
type conflict struct {
	by *binary
	to relation
}

var errNoPackage = errors.New("no archive has it")

// maxRounds limits the rounds in which settle repairs dependencies.
const maxRounds = 20

// with returns a copy of the selection that also contains b and its dependencies. It does
// not modify s.
func (s *selection) with(b *binary) (*selection, error) {
	extended := &selection{
		pool: s.pool, chosen: maps.Clone(s.chosen), fixed: maps.Clone(s.fixed), conflicts: maps.Clone(s.conflicts),
		active: map[*binary]bool{}, failed: map[*binary]error{},
	}
	// b has no alternative, so it is required.
	err := extended.install(b, true)
	if err == nil && extended.unsettled {
		err = extended.settle(append(slices.Collect(maps.Values(s.chosen)), b))
	}
	if err != nil {
		return nil, err
	}
	return extended, nil
}

// install adds b and its dependencies. If required is true, b has no alternative and
// becomes fixed. After a failure, later calls for b return the same error.
func (s *selection) install(b *binary, required bool) error {
	// A chosen package needs no work, unless it must now become fixed.
	if s.chosen[b.name] == b && (!required || s.fixed[b]) {
		return nil
	}
	if err := s.failed[b]; err != nil {
		return err
	}
	err := s.tryInstall(b, required)
	if err != nil {
		s.remove(b)
		s.failed[b] = err // apt does not try it again either
	}
	return err
}

func (s *selection) remove(b *binary) {
	delete(s.chosen, b.name)
	delete(s.fixed, b)
	s.unsettled = true
}

// tryInstall removes the packages that conflict with b, and adds b and its dependencies. It
// fails if a conflicting package is fixed or is being installed. After a failure, the
// caller must remove b.
func (s *selection) tryInstall(b *binary, required bool) error {
	relations, err := s.pool.relationsOf(b)
	if err != nil {
		return err
	}
	conflicting := s.conflicting(b)
	for _, other := range conflicting {
		if s.fixed[other] || s.active[other] {
			return fmt.Errorf("%s conflicts with %s, which is also required", b, other)
		}
	}
	for _, other := range conflicting {
		s.remove(other)
	}
	// Choose b before its dependencies, because they may depend on b in turn.
	s.chosen[b.name] = b
	for _, excluded := range relations.conflicts {
		name := excluded[0].name
		s.conflicts[name] = append(slices.Clip(s.conflicts[name]), conflict{b, excluded[0]})
	}
	if required {
		s.fixed[b] = true
	}
	s.active[b] = true
	defer delete(s.active, b)
	for _, dependency := range relations.needs {
		if err := s.satisfy(dependency, required); err != nil {
			return fmt.Errorf("%s requires %s: %w", b, dependency, err)
		}
	}
	return nil
}

// satisfy installs the first installable package that satisfies one of the alternatives,
// unless such a package is chosen already. fixed tells whether the dependent package is
// fixed. If so, and only one package is possible, that package becomes fixed too.
func (s *selection) satisfy(dependency alternatives, fixed bool) error {
	// Collect the packages that satisfy the dependency and conflict with no fixed package.
	var possible []*binary
	var reason error
	satisfied := false
	for _, b := range s.pool.satisfyingAny(dependency) {
		conflicting := s.conflicting(b)
		if at := slices.IndexFunc(conflicting, func(other *binary) bool { return s.fixed[other] }); at >= 0 {
			reason = fmt.Errorf("%s conflicts with %s, which is also required", b, conflicting[at])
			continue
		}
		possible = append(possible, b)
		satisfied = satisfied || s.chosen[b.name] == b
	}
	required := fixed && len(possible) == 1
	// If the only possible package is chosen already, it is still installed below, so that
	// it becomes fixed.
	if satisfied && !required {
		return nil
	}
	for _, b := range possible {
		err := s.install(b, required)
		if err == nil {
			return nil
		}
		if reason == nil {
			reason = err
		}
	}
	// Without a reason so far, no package of the pool satisfies the dependency. If a newer
	// version in a release such as backports would, the error makes [pool.forSource] retry
	// with that version.
	if reason == nil {
		reason = s.pool.holdsBack(dependency)
	}
	if reason == nil {
		reason = errNoPackage
		if b := s.pool.packages[dependency[0].name]; b != nil {
			reason = fmt.Errorf("the newest version is %s", b.version)
		}
	}
	return reason
}

// conflicting returns the chosen packages that conflict with b, in either direction.
func (s *selection) conflicting(b *binary) []*binary {
	relations, err := s.pool.relationsOf(b)
	if err != nil {
		return nil // tryInstall reports the error
	}
	var found []*binary
	add := func(other *binary) {
		if other != b && s.chosen[other.name] == other && !slices.Contains(found, other) {
			found = append(found, other)
		}
	}
	for _, excluded := range relations.conflicts { // there are no alternatives in such fields
		for _, other := range s.pool.satisfying(excluded[0]) {
			add(other)
		}
	}
	for _, name := range slices.Concat(relations.provides, []string{b.name}) {
		for _, other := range s.conflicts[name] {
			if slices.Contains(s.pool.satisfying(other.to), b) {
				add(other.by)
			}
		}
	}
	return found
}

// settle repairs the selection after removals. It satisfies the broken dependencies of the
// packages reachable from roots until none is left, and then drops the unreachable
// packages. After maxRounds rounds it fails with an error that names the last of roots.
func (s *selection) settle(roots []*binary) error {
	for range maxRounds {
		needed := map[string]*binary{}
		broken := false
		for queue := slices.Clone(roots); len(queue) > 0; {
			b := queue[0]
			queue = queue[1:]
			if needed[b.name] == b {
				continue
			}
			needed[b.name] = b
			relations, err := s.pool.relationsOf(b)
			if err != nil {
				return err
			}
			for _, dependency := range relations.needs {
				// found has the chosen packages that satisfy the dependency. If there are
				// none, one is installed below, and the next round visits it.
				found := slices.DeleteFunc(s.pool.satisfyingAny(dependency), func(b *binary) bool { return s.chosen[b.name] != b })
				queue = append(queue, found...)
				if len(found) > 0 {
					continue
				}
				broken = true
				if err := s.satisfy(dependency, s.fixed[b]); err != nil {
					return fmt.Errorf("%s requires %s: %w", b, dependency, err)
				}
			}
		}
		if !broken {
			s.chosen = needed
			return nil
		}
	}
	return fmt.Errorf("%s: some of its dependencies conflict with one another", roots[len(roots)-1])
}
