package pacman

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// place is a location at which packages of an archive may be found: its mirrors, one of its
// snapshots, or the directory with all versions in the Arch Linux Archive.
type place struct {
	kind    placeKind
	archive policy.Archive
	// index identifies the place in a [buildenv.List]. Rebuilders derive the same URLs from
	// it; see [archive.Places].
	index buildenv.Index
	urls  []string // none for inAllVersions, where they depend on the package
	// packages holds the packages in the place's database, by name. Not every place has a database.
	packages map[string]repoindex.Entry
	// irregular holds the reason why a database entry was left out of packages, such as an
	// unsafe name. Its keys are the names of both the package and its PKGBUILD.
	irregular map[string]string
}

// placeKind is the kind of a place. A package that no database lists is searched for in the
// order of these values.
type placeKind int

const (
	// inAllVersions is the directory "packages" of the Arch Linux Archive. It has the
	// packages of all repositories, including the testing repositories.
	inAllVersions placeKind = iota
	onMirrors
	inSnapshot
)

func newPlace(kind placeKind, repo policy.Archive, urls []string) place {
	return place{kind: kind, archive: repo, index: buildenv.Index{Archive: repo.Name}, urls: urls}
}

// directories returns the base URLs for the paths of the package name.
func (p place) directories(name string) []string {
	if p.kind == inAllVersions {
		return []string{archive.PacmanPool(p.archive, name)}
	}
	return p.urls
}

// paths returns the paths to try for a package that no database lists. A mirror's URL may
// point to a directory with all versions, where a package such as bash is in b/bash/, so
// that layout is tried too.
func (p place) paths(wanted packaging.InstalledPackage) []string {
	directories := []string{""}
	if p.kind == onMirrors {
		directories = append(directories, strings.ToLower(wanted.Name[:1])+"/"+wanted.Name+"/")
	}
	var paths []string
	for _, directory := range directories {
		for _, ending := range endings {
			paths = append(paths, directory+wanted.String()+ending)
		}
	}
	return paths
}

// entry returns the database entry for wanted, and whether the database lists exactly this
// version and architecture.
func (p place) entry(wanted packaging.InstalledPackage) (repoindex.Entry, bool) {
	e, ok := p.packages[wanted.Name]
	return e, ok && e.Version == wanted.Version && e.Architecture == wanted.Architecture
}

// isListed reports whether the database of any place lists a package.
func (a *Catalog) isListed(wanted packaging.InstalledPackage) bool {
	return slices.ContainsFunc(a.places, func(p place) bool {
		_, ok := p.entry(wanted)
		return ok
	})
}

// readDatabase reads the database of p from the first of its URLs that has one. A missing
// database is not an error.
func (a *Catalog) readDatabase(ctx context.Context, p *place) error {
	err := a.client.Get(ctx, fetch.URLs(p.urls, p.archive.Release+".db"), repoindex.MaxDatabase, func(_ string, database io.Reader) error {
		packages := map[string]repoindex.Entry{}
		irregular := map[string]string{}
		err := repoindex.ReadPacman(database, func(e repoindex.Entry) error {
			if e.Irregular != "" { // Its names must not become paths or arguments.
				irregular[e.Name] = e.Irregular
				irregular[e.Source] = e.Irregular
				return nil
			}
			packages[e.Name] = e
			return nil
		})
		if err == nil {
			p.packages = packages
			p.irregular = irregular
		}
		return err
	})
	if err != nil && !fetch.All(err, fetch.ErrNotFound) {
		return fmt.Errorf("archive %s: %w", p.archive.Name, err)
	}
	return nil
}

// addSnapshots adds places for the snapshots around the build time at, unless the mirrors
// still list all packages in installed. Arch Linux takes one snapshot a day, so a build can
// have packages of the day before or after. Only the databases of the build's day are read,
// because they are large: that of extra has 8 MB.
func (a *Catalog) addSnapshots(ctx context.Context, architecture string, installed []packaging.InstalledPackage, at time.Time) error {
	removed := func(wanted packaging.InstalledPackage) bool { return !a.isListed(wanted) }
	if !slices.ContainsFunc(installed, removed) {
		return nil
	}
	for _, days := range []int{0, -1, 1} {
		for _, repo := range a.config.Archives {
			if repo.Snapshots == "" {
				continue
			}
			then := at.UTC().AddDate(0, 0, days)
			place := newPlace(inSnapshot, repo, archive.PacmanSnapshots(repo, architecture, then))
			place.index.Snapshot = then.Format(buildenv.SnapshotForm)
			if days == 0 {
				if err := a.readDatabase(ctx, &place); err != nil {
					return err
				}
			}
			a.places = append(a.places, place)
		}
	}
	return nil
}
