package apt

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// pool is the set of packages that can be installed for a build. It holds one version of
// each package, at first the one that apt prefers. A newer version is held back if it is in
// a demoted release, such as backports, which apt ranks below the others.
type pool struct {
	architecture string
	packages     map[string]*binary
	providers    map[string][]provider // by the name that they provide
	relations    map[*binary]*relations
	satisfiers   map[relation][]*binary // cached results of satisfying
	held         []*binary              // held-back versions
	always       []string               // names of the packages that every build requires, in order
	base         *selection             // the packages in always, and their dependencies
}

// provider is a package that provides another name, perhaps with a version.
type provider struct {
	*binary

	as string // version of the other name
}

// relations are the parsed fields of a package.
type relations struct {
	// needs combines Pre-Depends and Depends, and conflicts combines Conflicts and Breaks.
	needs, conflicts []alternatives
	provides         []string
}

// newPool returns a pool of the packages in lists. If several lists have the preferred
// version of a package, the first list wins.
func newPool(architecture string, lists []*list) (*pool, error) {
	packages := map[string]*binary{}
	var demoted []*binary
	for _, l := range lists {
		for _, b := range l.binaries {
			if old := packages[b.name]; old == nil || b.isPreferredTo(old) {
				packages[b.name] = b
			}
		}
		if l.index.demotion != automatic {
			demoted = append(demoted, l.binaries...)
		}
	}
	return poolOf(architecture, packages, demoted)
}

// poolOf returns a pool of packages. A package in others is recorded as held back if it is
// newer than the package of the same name in packages, which must exist.
func poolOf(architecture string, packages map[string]*binary, others []*binary) (*pool, error) {
	p := &pool{
		architecture: architecture, packages: packages, providers: map[string][]provider{},
		relations: map[*binary]*relations{}, satisfiers: map[relation][]*binary{},
	}
	for _, b := range others {
		if packaging.CompareVersions(b.version, packages[b.name].version) > 0 {
			p.held = append(p.held, b)
		}
	}
	for _, b := range p.packages {
		provides, err := parseRelations(b.provides, architecture)
		if err != nil {
			return nil, fmt.Errorf("package %s: %w", b, err)
		}
		for _, provided := range provides {
			p.providers[provided[0].name] = append(p.providers[provided[0].name], provider{b, provided[0].version})
		}
	}
	return p, nil
}

// installBuilder installs the base system for building source packages: the essential
// packages, build-essential and fakeroot.
//
// If likeDebian is true, it imitates Debian's own builders. The builders of Debian 12 have
// usr-is-merged where apt would choose usrmerge, and so keep /usr unmerged. Version 38 of
// usr-is-merged no longer allows that.
func (p *pool) installBuilder(likeDebian bool) error {
	names := p.withEssential("build-essential", "fakeroot")
	if b := p.packages["usr-is-merged"]; likeDebian && b != nil && packaging.CompareVersions(b.version, "38~") < 0 {
		names = slices.Insert(names, 0, b.name)
	}
	return p.install(names)
}

// withEssential adds the names of the essential packages to names, and returns the sorted list.
func (p *pool) withEssential(names ...string) []string {
	for name, b := range p.packages {
		if b.essential {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// install resolves the named packages in order, and makes the result the base system of
// every build.
func (p *pool) install(names []string) error {
	p.always = names
	// Resolve a dummy package that depends on all names, and then drop the dummy.
	every := &binary{name: "every build", depends: strings.Join(names, ", ")}
	base, err := (&selection{pool: p, chosen: map[string]*binary{}, fixed: map[*binary]bool{}, conflicts: map[string][]conflict{}}).with(every)
	if err != nil {
		return err
	}
	delete(base.chosen, every.name)
	p.base = base
	return nil
}

// forSource returns the packages to install for a build, including the base system. source
// is a dummy package that has the build's dependencies and conflicts. Versions from demoted
// releases are used only where a dependency requires them.
func (p *pool) forSource(source *binary) ([]*binary, error) {
	s, err := p.base.with(source)
	// Do not keep the dummy's relations in the cache.
	delete(p.relations, source)
	if err != nil {
		// If a held-back version would help, retry in a pool that has it.
		if p, err = p.upgraded(err); err != nil {
			return nil, err
		}
		return p.forSource(source)
	}
	delete(s.chosen, source.name)
	return slices.Collect(maps.Values(s.chosen)), nil
}

// satisfyingAny returns the packages that satisfy one of several relations, in their order.
func (p *pool) satisfyingAny(some alternatives) []*binary {
	var found []*binary
	for _, r := range some {
		for _, b := range p.satisfying(r) {
			if !slices.Contains(found, b) {
				found = append(found, b)
			}
		}
	}
	return found
}

// satisfying returns the packages that satisfy a relation, sorted to imitate apt's
// preference. The package that r names comes before the packages that provide that name.
func (p *pool) satisfying(r relation) []*binary {
	found, known := p.satisfiers[r]
	if known {
		return found
	}
	if b := p.packages[r.name]; b != nil && r.admits(b.version) && p.fits(b, r) {
		found = append(found, b)
	}
	for _, v := range p.providers[r.name] {
		if r.admits(v.as) && p.fits(v.binary, r) && !slices.Contains(found, v.binary) {
			found = append(found, v.binary)
		}
	}
	slices.SortFunc(found, func(a, b *binary) int {
		return cmp.Or(
			archive.TrueFirst(a.name == r.name, b.name == r.name),
			archive.TrueFirst(a.essential, b.essential),
			archive.TrueFirst(a.protected, b.protected),
			cmp.Compare(slices.Index(priorities, a.priority), slices.Index(priorities, b.priority)),
			cmp.Compare(b.place, a.place), // later in its list first, which is apt's own tie-breaker
			cmp.Compare(a.name, b.name),
		)
	})
	p.satisfiers[r] = found
	return found
}

// priorities are the values of Debian's field Priority, the most important first.
var priorities = []string{"required", "important", "standard", "optional", "extra"}

// fits reports whether the architecture qualifier of r permits b.
func (p *pool) fits(b *binary, r relation) bool {
	switch r.qualifier {
	case "", "native", p.architecture:
		return true
	case "any":
		return b.multiArch == "allowed"
	default:
		return false
	}
}

// relationsOf returns the parsed relations of b, and caches them.
func (p *pool) relationsOf(b *binary) (*relations, error) {
	known := p.relations[b]
	if known != nil {
		return known, nil
	}
	needs, err := parseRelations(b.preDepends+","+b.depends, p.architecture)
	if err != nil {
		return nil, fmt.Errorf("package %s: %w", b, err)
	}
	conflicts, err := parseRelations(b.conflicts+","+b.breaks, p.architecture)
	if err != nil {
		return nil, fmt.Errorf("package %s: %w", b, err)
	}
	provides, err := parseRelations(b.provides, p.architecture)
	if err != nil {
		return nil, fmt.Errorf("package %s: %w", b, err)
	}
	known = &relations{needs: needs, conflicts: conflicts}
	for _, provided := range provides {
		known.provides = append(known.provides, provided[0].name)
	}
	p.relations[b] = known
	return known, nil
}
