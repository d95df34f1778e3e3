package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/failure"
)

// catalog is the archives of a suite that have one format.
type catalog interface {
	Available() []archive.Available
	Find(name, version string) (archive.Available, bool)

	// builds returns the wanted builds of a source whose packages are published.
	builds(s wantedSource) []archive.Packages
	// request submits those builds of a source that were not requested before.
	request(ctx context.Context, r *importRun, s wantedSource) error
}

// openCatalogs reads the archives of a suite. The keys are types of package URLs.
func (a *app) openCatalogs(ctx context.Context, archives []policy.Archive, i importing, shown *progress) (map[string]catalog, error) {
	if len(archives) == 0 {
		return nil, fmt.Errorf("suite %s has no package archives in the policy", i.request.Suite)
	}
	has := func(f policy.IndexFormat) bool {
		return slices.ContainsFunc(archives, func(a policy.Archive) bool { return a.Format == f })
	}
	catalogs := map[string]catalog{}
	if has(policy.IndexApt) {
		apt, err := a.openApt(ctx, archives, i.archives, i.request.Architecture, shown)
		if err != nil {
			return nil, err
		}
		catalogs[typeDeb] = aptCatalog{apt}
	}
	const remedy = "give --packaging URL, with {base} and {tag} for name and version of a PKGBUILD"
	switch {
	case !has(policy.IndexPacman):
	case i.archives.packaging == "" && has(policy.IndexApt):
		a.warn("the archives for pacman are left out: %s", remedy)
	case !strings.Contains(i.archives.packaging, "{base}"):
		return nil, failure.Usagef("suite %s has archives for pacman: %s", i.request.Suite, remedy)
	default:
		pacman, err := a.openPacman(ctx, archives, i.archives)
		if err != nil {
			return nil, err
		}
		catalogs[typeALPM] = pacmanCatalog{pacman}
	}
	return catalogs, nil
}

type aptCatalog struct{ *archive.Apt }

func (aptCatalog) builds(s wantedSource) []archive.Packages {
	var builds []archive.Packages
	if s.Dependent && s.only != archive.Independent {
		builds = append(builds, archive.Dependent)
	}
	if s.Independent && s.only != archive.Dependent {
		builds = append(builds, archive.Independent)
	}
	return builds
}

func (c aptCatalog) request(ctx context.Context, r *importRun, s wantedSource) error {
	build := archive.Build{Packages: s.only, Options: r.options}
	if missing := r.memory.missing(s); len(missing) == 1 {
		build.Packages = missing[0]
	}
	plans, err := c.Published(ctx, s.Name, s.Version, build)
	if err != nil {
		return err
	}
	releases, err := wantedOf(ctx, r.key, c.Apt, r.request, plans)
	if err != nil {
		return err
	}
	return r.submitAll(ctx, releases...)
}

type pacmanCatalog struct{ *archive.PacmanArchives }

// builds returns one build: makepkg makes all packages of a PKGBUILD together.
func (pacmanCatalog) builds(wantedSource) []archive.Packages {
	return []archive.Packages{archive.Together}
}

func (c pacmanCatalog) request(ctx context.Context, r *importRun, s wantedSource) error {
	plan, err := c.Published(ctx, packaging.InstalledPackage{Name: s.Name, Version: s.Version})
	if err != nil {
		return err
	}
	like := r.request
	like.ClaimPublic = true
	release, err := wantedOfPacman(r.key, like, plan)
	if err != nil {
		return err
	}
	if err := r.submitAll(ctx, release); err != nil {
		return err
	}
	return os.RemoveAll(plan.Scratch) // or the cache would grow to the size of the archive
}
