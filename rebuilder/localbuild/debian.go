package localbuild

import (
	"context"
	"fmt"
	"net/url"
	"path/filepath"
	"runtime"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// IsDebianSource reports whether arg ends in .dsc, .buildinfo or .changes and does not name
// a Git source.
func IsDebianSource(arg string) bool { return recipe.IsDSC(arg) && !gitsource.IsTarget(arg) }

// checkSourceOptions refuses options that are meant for another kind of source.
func (o Options) checkSourceOptions() error {
	switch {
	case o.DebianSource == "" && o.Debian != recipe.DebianOptions{}:
		return failure.Usagef("--url-base, --build and --build-options are for a .dsc")
	case o.DebianSource != "" && (o.Rules != 0 || o.Source+o.Version != ""):
		return failure.Usagef("--source, --version and --rules are for a project in Git; leave them out for %s", o.DebianSource)
	}
	return nil
}

// prepareDebian makes the recipe for a .dsc or a .buildinfo as submit does.
func (m *machine) prepareDebian(ctx context.Context) (*job, error) {
	plan := m.planDSC
	// Of the names that IsDebianSource accepts, formats.IsTarget is true only for a
	// .buildinfo.
	if formats.IsTarget(m.DebianSource) {
		plan = m.planBuildinfo
	}
	work, err := plan(ctx)
	if err != nil {
		return nil, err
	}
	// Serve local files by their digests, as a rebuilder would receive uploaded sources.
	for i, s := range work.Recipe.Sources {
		if len(s.URLs) != 1 {
			continue
		}
		if from, err := url.Parse(s.URLs[0]); err == nil && from.Scheme == "file" {
			m.files[buildenv.File{SHA256: s.SHA256, Size: s.Size}] = from.Path
			work.Recipe.Sources[i].URLs = nil
		}
	}
	return &job{machine: m, work: work}, nil
}

// planDSC returns the job for a .dsc. Unless Environment.None is set, it resolves the build
// dependencies against the archives' current packages, and pins the result as the job's
// environment.
func (m *machine) planDSC(ctx context.Context) (backend.Job, error) {
	var q attest.Request
	if err := recipe.Load(&q, m.DebianSource, m.Debian); err != nil {
		return backend.Job{}, failure.New(failure.Usage, err)
	}
	work := backend.JobOf(q)
	if err := m.announceDebian(work.Source, work.Version, work.Architecture); err != nil {
		return work, err
	}
	if m.Environment.None {
		m.Step("environment: the tools of this machine")
		return work, nil
	}
	dsc, err := userfile.ReadFile(m.DebianSource, packaging.MaxDSC)
	if err != nil {
		return work, err
	}
	config, err := m.openArchives(ctx, work.Architecture)
	if err != nil {
		return work, err
	}
	e, err := apt.DSCEnvironment(ctx, config, dsc, archive.Packages(m.Debian.Build))
	if err != nil {
		return work, fmt.Errorf("%s: %w", m.DebianSource, err)
	}
	m.files.add(e.Files)
	work.Archives = config.Archives
	work.Recipe.Sources = append(work.Recipe.Sources, e.Source())
	archive.SortSources(work.Recipe.Sources)
	return work, nil
}

// planBuildinfo returns the job for a .buildinfo. Its environment has the packages that the
// file records.
func (m *machine) planBuildinfo(ctx context.Context) (backend.Job, error) {
	if m.Environment.None || m.Debian.URLBase != "" {
		return backend.Job{}, failure.Usagef("--url-base and --no-environment are for a .dsc; %s is rebuilt from the archives", m.DebianSource)
	}
	target, err := formats.ParseTarget(m.DebianSource, "", archive.Build{Packages: archive.Packages(m.Debian.Build), Options: m.Debian.Options})
	if err != nil {
		return backend.Job{}, err
	}
	if target.Format != policy.IndexApt {
		return backend.Job{}, failure.Usagef("%s does not describe a Debian build", m.DebianSource)
	}
	config, err := m.openArchives(ctx, target.Machine)
	if err != nil {
		return backend.Job{}, err
	}
	catalog, err := formats.Open(ctx, target.Format, config)
	if err != nil {
		return backend.Job{}, err
	}
	m.catalog = catalog
	plans, err := catalog.Plan(ctx, target)
	if err != nil {
		return backend.Job{}, fmt.Errorf("%s: %w", m.DebianSource, err)
	}
	p := plans[0] // a .buildinfo describes one build
	m.files.add(p.Files)
	work := backend.Job{Source: p.Source, Version: p.Version, Architecture: p.Architecture, Recipe: p.Recipe, Archives: config.Archives}
	return work, m.announceDebian(p.Source, p.Version, p.Architecture)
}

// announceDebian prints what is about to be built. It returns an error if architecture is
// not that of this machine.
func (m *machine) announceDebian(source, version, architecture string) error {
	if here := packaging.Architecture(runtime.GOARCH); architecture != here {
		return failure.Usagef("%s is for %s, and this machine is %s; build it on a machine of that architecture", m.DebianSource, architecture, here)
	}
	m.Step(fmt.Sprintf("%s %s from %s: Debian packages", source, version, filepath.Base(m.DebianSource)))
	return nil
}
