package apt

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// planRebuild plans to repeat the build that the .buildinfo info describes, with the same
// installed packages. Packages that the archives no longer have come from their snapshots
// (dated copies of their past states). s is the source, or nil if it must be searched for
// too. options is the value of DEB_BUILD_OPTIONS.
func (a *Catalog) planRebuild(ctx context.Context, info *BuildInfo, s *source, options string) (*archive.Plan, error) {
	if info.Architecture != a.config.Architecture {
		return nil, fmt.Errorf("it was built on %s, not on %s", info.Architecture, a.config.Architecture)
	}
	h := newHistory(a, info, s)
	if err := h.search(ctx); err != nil {
		return nil, err
	}
	if err := h.checkComplete(); err != nil {
		return nil, err
	}
	e, err := a.environmentOf(append(h.installed, h.fakeroot()...))
	if err != nil {
		return nil, err
	}
	p, err := a.planIn(e, h.source, info.Packages, options)
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]string{
		"build_locale": info.locale, "build_path": info.customBuildPath(), "build_profiles": info.profiles, "changelog_entry": info.entry,
	} {
		if value != "" {
			p.Recipe.Parameters[name] = value
		}
	}
	h.addPublishedTo(p)
	p.Why = "the environment that its .buildinfo records"
	if n := len(slices.DeleteFunc(slices.Clone(e.List.Indexes), func(x buildenv.Index) bool { return x.Snapshot == "" })); n > 0 {
		p.Why += ", from " + words.Count(n, "snapshot")
	}
	return p, p.Recipe.Check()
}

// addPublishedTo adds the published files to p. If the first of them was found in a
// snapshot, it also adds URLs in that snapshot to the recipe's source files. Rebuilders
// learn from these URLs where to download the published files for a comparison.
func (h *history) addPublishedTo(p *archive.Plan) {
	for _, b := range h.published {
		p.Published = append(p.Published, b.published())
	}
	slices.SortFunc(p.Published, func(a, b archive.Published) int { return cmp.Compare(a.Name, b.Name) })
	if h.published == nil || h.published[0].list.index.snapshot == "" {
		return
	}
	for i := range p.Recipe.Sources {
		f := &p.Recipe.Sources[i]
		url := h.published[0].list.index.urls(h.source.directory + "/" + f.Name)[0]
		if f.Name != buildenv.SourceName && !slices.Contains(f.URLs, url) {
			// If the list is full, the new URL replaces the last one.
			f.URLs = append(f.URLs[:min(len(f.URLs), maxURLs-1)], url)
		}
	}
}

// checkComplete returns an error if the search did not find the source or an installed
// package, or if the build's files seem to have been published but cannot all be found for
// comparison.
func (h *history) checkComplete() error {
	switch {
	case h.source == nil:
		return h.notFound("source " + h.info.Source + " " + h.info.Version)
	case len(h.wanted) > 0:
		return h.notFound(h.wantedNames())
	// Missing files are an error only if the build seems to have been published: some of
	// its files were found, or a later version has replaced it.
	case h.missingPublished() != "" && (h.published != nil || h.seemsReplaced()):
		return fmt.Errorf("%w: %w", archive.ErrReplaced, h.notFound(h.missingPublished()))
	}
	return nil
}

// seemsReplaced reports whether there are signs that a later version has replaced the
// build, so that the archives may once have had its files. The signs are that the source is
// marked Extra-Source-Only or was found only in a snapshot, or that an archive has a later
// version of a built package or of the source.
func (h *history) seemsReplaced() bool {
	return h.source.extraSourceOnly || h.source.list.index.snapshot != "" || len(h.outdated) > 0 ||
		slices.ContainsFunc(h.catalog.sources[h.info.Source], func(s *source) bool { return packaging.CompareVersions(s.version, h.info.Version) > 0 })
}

// fakerootPackages are installed on Debian's builders, but are no build dependencies, so that a
// .buildinfo does not list them.
var fakerootPackages = []string{"fakeroot", "libfakeroot"}

// fakeroot returns the fakeroot packages to install in addition to the packages that the
// .buildinfo records, in a version whose dependencies those packages satisfy. It prefers
// indexes that the environment uses anyway, and then those with the most recorded packages.
// It returns nil if fakeroot is recorded already. If no version fits, it warns and returns
// nil.
func (h *history) fakeroot() []*binary {
	has := func(some []*binary, name string) bool {
		return slices.ContainsFunc(some, func(b *binary) bool { return b.name == name })
	}
	if has(h.installed, fakerootPackages[0]) {
		return nil
	}
	bestFirst := func(a, b *findings) int { return cmp.Or(archive.TrueFirst(a.used, b.used), b.recorded-a.recorded) }
	for _, f := range slices.SortedStableFunc(slices.Values(h.searched), bestFirst) {
		added := slices.DeleteFunc(slices.Clone(f.fakeroot), func(b *binary) bool { return has(h.installed, b.name) })
		// Use a pool of just these packages to check that they satisfy fakeroot's
		// dependencies.
		p, err := newPool(h.info.Architecture, []*list{{index: &index{}, binaries: slices.Concat(h.installed, added)}})
		if err == nil && has(added, fakerootPackages[0]) && !slices.ContainsFunc(added, p.lacksDependencyOf) {
			// If the index has several versions of a package, keep the one that the pool chose.
			return slices.DeleteFunc(added, func(b *binary) bool { return p.packages[b.name] != b })
		}
	}
	h.catalog.config.Warnf("no archive has a fakeroot for the recorded packages of %s %s; the build fails if it requires root", h.info.Source, h.info.Version)
	return nil
}

// lacksDependencyOf reports whether the pool cannot satisfy a direct dependency of b, or
// b's relations cannot be parsed.
func (p *pool) lacksDependencyOf(b *binary) bool {
	relations, err := p.relationsOf(b)
	return err != nil || slices.ContainsFunc(relations.needs, func(some alternatives) bool { return p.satisfyingAny(some) == nil })
}
