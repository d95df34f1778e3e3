package roots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// relations holds a package's dependencies and the names that it provides. Versions are
// left out, because the build environment's package list has already chosen them.
type relations struct {
	needs    []string // dependencies, including all alternatives
	provides []string
	// An essential package belongs to the first stage. If several packages provide a name,
	// a required package is preferred.
	essential, required bool
}

// stages splits the build environment's package list into groups that are installed in
// order. Each stage but the last produces a base: a cached root directory on which the next
// stage is installed, and which other lists can share. Only the last stage can be empty.
//
// The stages depend on the list alone, and no rebuilder merges or skips them. So a root
// directory is the same regardless of which bases a rebuilder had cached.
func (i *installation) stages() ([][]buildenv.Package, error) {
	packages := i.list.Packages
	relationsOf := make([]relations, len(packages))
	var essential []string
	for n, p := range packages {
		var err error
		if relationsOf[n], err = i.format.relations(i, p); err != nil {
			return nil, fmt.Errorf("package %s: %w", p, err)
		}
		if relationsOf[n].essential {
			essential = append(essential, p.Name)
		}
	}
	// seeds has one list for each base: the names of the packages that it starts from.
	seeds, err := i.format.bases(i.list, essential)
	if err != nil {
		return nil, err
	}
	satisfying := i.format.satisfying(packages, relationsOf)
	// Every package starts in the last stage. Each base then takes its seed packages and
	// their transitive dependencies, unless an earlier base has them.
	stageOf := slices.Repeat([]int{len(seeds)}, len(packages))
	for stage, wanted := range seeds {
		// wanted is a work queue of names, which grows by the dependencies of each package
		// taken.
		for wanted = slices.Clone(wanted); len(wanted) > 0; wanted = wanted[1:] {
			for _, n := range satisfying[wanted[0]] {
				if stageOf[n] > stage {
					stageOf[n], wanted = stage, append(wanted, relationsOf[n].needs...)
				}
			}
		}
	}
	stages := make([][]buildenv.Package, len(seeds)+1)
	for n, p := range packages {
		stages[stageOf[n]] = append(stages[stageOf[n]], p)
	}
	// Drop empty bases, but keep the last stage even if it is empty.
	rest := stages[len(seeds)]
	return append(slices.DeleteFunc(stages[:len(seeds)], func(s []buildenv.Package) bool { return s == nil }), rest), nil
}

// satisfying maps each dependency name to the packages that such a dependency pulls into
// a stage, as indexes into packages. relationsOf has one element for each package.
func (f installer) satisfying(packages []buildenv.Package, relationsOf []relations) map[string][]int {
	named, providing := map[string][]int{}, map[string][]int{}
	for n, p := range packages {
		named[p.Name] = append(named[p.Name], n)
		for _, name := range relationsOf[n].provides {
			providing[name] = append(providing[name], n)
		}
	}
	for name, providers := range providing {
		switch {
		case f.checksVersions: // take all providers, since only one may have the right version
			named[name] = append(named[name], providers...)
		// No package has this name. Take one provider, a required one if possible. With
		// all providers, a list that adds gawk next to mawk would get a different first
		// base.
		case named[name] == nil:
			best := max(0, slices.IndexFunc(providers, func(n int) bool { return relationsOf[n].required }))
			named[name] = providers[best : best+1]
		}
	}
	return named
}

// baseKey returns the cache key of the base that results from installing stage on the base
// with the key parent. For the first stage, parent is zero.
func baseKey(parent attest.Digest, list buildenv.List, stage []buildenv.Package) attest.Digest {
	text := fmt.Appendf(nil, "base %s %s %s", list.Format, list.Architecture, parent)
	for _, p := range stage {
		text = fmt.Appendf(text, " %s %s", p.Name, p.SHA256)
	}
	return attest.SHA256(text)
}

// install creates the root directory r for list, and any missing bases. rules is the digest
// of what list was verified against, and is stored with the directory. The caller holds the
// lock r.making.
func (s *Store) install(ctx context.Context, r *root, rules attest.Digest, format installer, list buildenv.List, log io.Writer) error {
	i := &installation{format: format, list: list, store: s, log: log}
	stages, err := i.stages()
	if err != nil {
		return err
	}
	var parent attest.Digest
	for _, stage := range stages[:len(stages)-1] {
		// Protect the base from eviction until this function returns. After that, a
		// finished r protects it, because r is derived from it.
		base, release := s.use(baseKey(parent, list, stage))
		defer release() //nolint:gocritic // from then on r keeps it
		if err := i.ensureBase(ctx, base, parent, stage); err != nil {
			return err
		}
		parent = base.key
	}
	return s.makeRoot(ctx, r, rootMarker{Rules: rules, Base: parent}, func(dir string) error { return i.fill(ctx, dir, parent, stages[len(stages)-1]) })
}

// ensureBase creates base by installing stage on the base with the key parent, unless base
// is ready. If another installation is creating it, ensureBase waits.
func (i *installation) ensureBase(ctx context.Context, base *root, parent attest.Digest, stage []buildenv.Package) error {
	if err := base.making.Acquire(ctx, 1); err != nil {
		return context.Cause(ctx)
	}
	defer base.making.Release(1)
	if base.ready {
		_, err := fmt.Fprintf(i.log, "Using %d packages that are installed already\n", len(stage))
		return err
	}
	return i.store.makeRoot(ctx, base, rootMarker{Shared: true, Base: parent}, func(dir string) error { return i.fill(ctx, dir, parent, stage) })
}

// fill turns the empty directory dir into a root directory. It starts from the base with
// the key base, or from nothing if base is zero, and installs packages on top.
func (i *installation) fill(ctx context.Context, dir string, base attest.Digest, packages []buildenv.Package) error {
	install := func() error { return i.step(ctx, dir, packages, base.IsZero()) }
	if base.IsZero() {
		return install()
	}
	// Without a change to make, DeriveRoot only links the base's files.
	if packages == nil {
		install = nil
	}
	err := sandbox.DeriveRoot(ctx, dir, i.store.rootDir(base), install)
	if errors.Is(err, syscall.ENOSPC) {
		return &MachineError{sandbox.Fault{Cause: attest.CauseDisk, Remedy: "free space or inodes on the disk of packages.dir"}, err}
	}
	return err
}
