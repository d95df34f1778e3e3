package apt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// optionsOf returns DEB_BUILD_OPTIONS for b. The default is nocheck, which skips the tests,
// unless b.Way is [archive.WithTests].
func optionsOf(b archive.Build) string {
	if b.Options == "" && b.Way != archive.WithTests {
		return "nocheck"
	}
	return b.Options
}

// kindsOf returns the kinds of builds to plan for b: the requested kind, or by default an
// architecture-dependent and an architecture-independent build.
func kindsOf(b archive.Build) []archive.Packages {
	if b.Packages == "" {
		return []archive.Packages{archive.Dependent, archive.Independent}
	}
	return []archive.Packages{b.Packages}
}

// Plan implements [archive.Catalog]. It plans to repeat the build that t.BuildInfo
// describes, or else the builds of the published packages of t.Name.
func (a *Catalog) Plan(ctx context.Context, t archive.Target) ([]archive.Plan, error) {
	if t.BuildInfo == nil {
		return a.planPublished(ctx, t.Name, t.Version, t.Build)
	}
	info, err := ReadBuildInfo(t.BuildInfo)
	if err != nil {
		return nil, err
	}
	p, err := a.planRebuild(ctx, info, nil, cmp.Or(t.Build.Options, info.options))
	if err != nil {
		return nil, err
	}
	if len(p.Published) == 0 {
		a.config.Warnf("the files of this .buildinfo are not published in %s, so the rebuilders only have to agree with one another", a)
	}
	return []archive.Plan{*p}, nil
}

// planPublished plans to rebuild a source that the archives have, or have had.
func (a *Catalog) planPublished(ctx context.Context, name, version string, b archive.Build) ([]archive.Plan, error) {
	s, err := a.find(name, version)
	if err != nil {
		return a.planOld(ctx, name, version, b, err)
	}
	for _, l := range s.list.index.lists {
		// A list has no path if it could not be read. Open tolerates that only for the
		// installer's lists.
		if s.installer && l.path == "" {
			a.config.Warnf("no mirror has the list %s of %s; the packages of %s for Debian's installer are not compared with the published ones", l.Name, l.index, s)
		}
	}
	var plans []archive.Plan
	for _, kind := range kindsOf(b) {
		files := a.publishedAs(s, kind)
		if len(files) == 0 {
			continue
		}
		try := archive.Try{Build: b, Name: s.name, Version: cmp.Or(version, s.version)}
		try.Packages = kind
		plan, err := a.plan(ctx, s, files, try)
		if err != nil {
			return nil, fmt.Errorf("source %s: %w", s, err)
		}
		plans = append(plans, *plan)
	}
	if plans == nil {
		return a.planOld(ctx, name, version, b, fmt.Errorf("source %s: %s has none of its packages for %s", s, s.list.index, cmp.Or(string(b.Packages), a.config.Architecture)))
	}
	return plans, nil
}

// planOld plans to rebuild a version whose packages are no longer in the archives. This
// requires an explicit version and a service for .buildinfo files. goneErr describes what
// the archives lack. It is returned, perhaps wrapped, if a requirement is not met or the
// service has no such file.
func (a *Catalog) planOld(ctx context.Context, name, version string, b archive.Build, goneErr error) ([]archive.Plan, error) {
	if version == "" || !a.hasBuildInfoService() {
		return nil, goneErr
	}
	plans, err := a.planReplaced(ctx, name, version, b)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the archives have no packages of %s %s now: %w", name, version, err)
	case plans == nil:
		return nil, fmt.Errorf("%w (the service for .buildinfo files has none)", goneErr)
	}
	return plans, nil
}

// plan plans to rebuild the packages published from s. try says how to build them. Its Way
// selects either the environment that the build's .buildinfo records, or the newest
// packages. For [archive.Usual], the default, plan prefers the recorded environment and
// falls back to the newest packages.
func (a *Catalog) plan(ctx context.Context, s *source, published []*binary, try archive.Try) (*archive.Plan, error) {
	// These two ways use the newest packages.
	if try.Way == archive.WithoutUpdates || try.Way == archive.WithTests {
		return a.planNewest(ctx, s, published, try)
	}
	p, recordedErr := a.planRecorded(ctx, s, published, try)
	// Do not fall back after a success or a cancellation, or if try explicitly requests
	// the recorded environment.
	if recordedErr == nil || try.Way != archive.Usual || ctx.Err() != nil {
		return p, recordedErr
	}
	p, err := a.planNewest(ctx, s, published, try)
	if err != nil {
		// Also report the first failure if a service was unavailable, or if only the
		// recorded environment could have worked because the packages were replaced.
		if errors.Is(recordedErr, ErrUnavailable) || errors.Is(err, archive.ErrReplaced) {
			err = fmt.Errorf("%w; its recorded environment is unknown: %w", err, recordedErr)
		}
		return nil, err
	}
	p.Why = "the newest packages, because " + strings.Join(strings.Fields(recordedErr.Error()), " ")
	return p, nil
}

// planNewest plans a build with the packages that the archives have now.
func (a *Catalog) planNewest(ctx context.Context, s *source, published []*binary, try archive.Try) (*archive.Plan, error) {
	// Refuse a build whose packages the archive has already replaced with newer ones.
	listed := slices.DeleteFunc(slices.Clone(a.built[s.name]), func(b *binary) bool { return b.list.index != s.list.index })
	if b := s.replacedBy(listed, newestBuild(published), try.Packages); b != nil {
		return nil, fmt.Errorf("%w: %s has only %s", archive.ErrReplaced, s.list.index, b)
	}
	e, err := a.environment(s.list.index, s.needs, s.String(), try.Build)
	if err != nil {
		return nil, err
	}
	p, err := a.planIn(e, s, try.Packages, optionsOf(try.Build))
	if err != nil {
		return nil, err
	}
	p.Try = try
	for _, b := range published {
		p.Published = append(p.Published, b.published())
	}
	// A binary-only rebuild, such as 1.0-1+b1, needs its changelog entry, which the source
	// lacks.
	if slices.ContainsFunc(published, func(b *binary) bool { return b.rebuild() != "" }) {
		entry, err := a.rebuildEntry(ctx, published)
		if err != nil {
			return nil, err
		}
		p.Recipe.Parameters["changelog_entry"] = entry
	}
	return p, p.Recipe.Check()
}

// planIn returns the plan to build s in e. The caller adds the published files.
func (a *Catalog) planIn(e *Environment, s *source, kind archive.Packages, options string) (*archive.Plan, error) {
	files, err := a.filesOf(s)
	if err != nil {
		return nil, err
	}
	files = append(files, e.Source())
	archive.SortSources(files)
	parameters := map[string]string{"build": string(kind)}
	if options != "" {
		parameters["build_options"] = options
	}
	return &archive.Plan{
		Source: s.name, Version: s.version, Architecture: a.config.Architecture, List: e.List, Files: e.Files, Client: a.cache.client,
		Recipe: attest.Recipe{Backend: "debian", Sources: files, Parameters: parameters},
	}, nil
}

// find returns the preferred source package called name, or else the source of the binary
// package called name. A version that is not empty must be that of the source or of one of
// its binary packages.
func (a *Catalog) find(name, version string) (*source, error) {
	var known []*source // all versions that have the name, for the error message
	for _, find := range []func(string) []*source{a.sourcesNamed, a.sourcesOf} {
		named := find(name)
		known = append(known, named...)
		// If a version is given, drop the sources that neither have it themselves nor have
		// published a package with it.
		matching := slices.DeleteFunc(slices.Clone(named), func(s *source) bool {
			return version != "" && s.version != version &&
				!slices.ContainsFunc(a.publishedFrom(s), func(b *binary) bool { return b.version == version })
		})
		if len(matching) > 0 {
			return preferredOf(matching), nil
		}
	}
	if known == nil {
		return nil, fmt.Errorf("%s is neither a source nor a package in %s", name, a)
	}
	return nil, fmt.Errorf("%s %s is not in %s, the newest version is %s: to build an old version, pass its .buildinfo",
		name, version, a, newestOf(known).version)
}

// preferredOf returns the source that [newestOf] picks from the releases that apt ranks
// highest. For example, a stable release wins over backports; see [demotion].
func preferredOf(sources []*source) *source {
	best := slices.MinFunc(sources, func(x, y *source) int {
		return cmp.Or(archive.TrueFirst(!x.extraSourceOnly, !y.extraSourceOnly), cmp.Compare(x.list.index.demotion, y.list.index.demotion))
	})
	return newestOf(slices.DeleteFunc(slices.Clone(sources), func(s *source) bool { return s.list.index.demotion != best.list.index.demotion }))
}

// newestOf returns the source with the highest version. Sources that are marked
// Extra-Source-Only rank last. sources must not be empty.
func newestOf(sources []*source) *source {
	return slices.MinFunc(sources, func(x, y *source) int {
		// If two archives have the same version, prefer the archive whose With list names
		// the other. The source was built there, and was copied to the other archive later.
		xNamesY := slices.Contains(x.list.index.archive.With, y.list.index.archive.Name)
		return cmp.Or(archive.TrueFirst(!x.extraSourceOnly, !y.extraSourceOnly), packaging.CompareVersions(y.version, x.version), archive.TrueFirst(xNamesY, !xNamesY))
	})
}

func (a *Catalog) sourcesNamed(name string) []*source { return a.sources[name] }

// sourcesOf returns all versions of the source packages that build the binary package
// called name.
func (a *Catalog) sourcesOf(name string) []*source {
	var found []*source
	for _, x := range a.current {
		for _, l := range x.lists {
			for _, b := range l.binaries {
				if b.name == name {
					found = append(found, a.sources[b.source]...)
				}
			}
		}
	}
	return found
}

// String names the archives for messages.
func (a *Catalog) String() string {
	names := make([]string, len(a.current))
	for i, x := range a.current {
		names[i] = x.archive.Name
	}
	if len(names) == 1 {
		return "archive " + names[0]
	}
	return "archives " + strings.Join(names, ", ")
}

// publishedFrom returns the binary packages that were built from s and are in the same
// index, sorted by file name. Of several versions of a package, it returns the newest.
func (a *Catalog) publishedFrom(s *source) []*binary {
	newest := map[string]*binary{}
	for _, b := range a.built[s.name] {
		if b.sourceVersion != s.version || b.list.index != s.list.index {
			continue
		}
		key := b.name + " " + b.architecture
		if old := newest[key]; old == nil || packaging.CompareVersions(old.version, b.version) < 0 {
			newest[key] = b
		}
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b *binary) int { return strings.Compare(path.Base(a.path), path.Base(b.path)) })
}

// publishedAs returns those packages of a source that one kind of build makes.
func (a *Catalog) publishedAs(s *source, kind archive.Packages) []*binary {
	return slices.DeleteFunc(a.publishedFrom(s), func(p *binary) bool { return !includes(kind, p) })
}

// newestBuild returns the highest source version among published, including the suffix of a
// binary-only rebuild such as +b1. published must not be empty.
func newestBuild(published []*binary) string {
	return slices.MaxFunc(published, func(x, y *binary) int { return packaging.CompareVersions(x.build(), y.build()) }).build()
}

// includes reports whether a build of the given kind produces p.
func includes(kind archive.Packages, p *binary) bool {
	return kind == archive.Together || (kind == archive.Independent) == (p.architecture == packaging.Independent)
}

func (b *binary) published() archive.Published {
	return archive.Published{File: buildenv.File{SHA256: b.sha256, Size: b.size}, Name: path.Base(b.path), URLs: b.list.index.urls(b.path)}
}
