package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// Pacman says how to read the archives of a distribution that uses pacman.
type Pacman struct {
	Archives []policy.Archive // those of the suite
	Keyring  []byte           // certificates that the packages are signed with
	Cache    string           // directory for downloads
	Client   *http.Client     // nil is one that gives each file half an hour
	// PKGBUILD is the directory with the PKGBUILD of a published package. Without it, the
	// PKGBUILD comes from the URL in Packaging.
	PKGBUILD string
	// Packaging is the URL of a .tar.gz with the PKGBUILD of a version. {base} and {tag} in it
	// stand for the name of the PKGBUILD and its version, as Arch Linux writes them in URLs.
	Packaging string
	// Config is a makepkg.conf for packages that were not built with devtools. If it is empty,
	// that of the build environment counts.
	Config string
}

// PacmanArchives finds packages in the archives of a suite. As for pacman, an archive hides
// packages of the same name in later ones.
type PacmanArchives struct {
	pacmanFetcher

	config Pacman
	keys   openpgp.Keyring
	places []pacmanPlace
}

// Open reads the databases of the archives.
func (p Pacman) Open(ctx context.Context) (*PacmanArchives, error) {
	a := &PacmanArchives{pacmanFetcher: pacmanFetcher{cmp.Or(p.Client, &http.Client{Timeout: fetchTimeout})}, config: p}
	var keys []string
	for _, archive := range p.Archives {
		if archive.Format == policy.IndexPacman {
			keys = append(keys, archive.Keys...)
		}
	}
	if keys == nil {
		return nil, errors.New("the suite has no archive for pacman; add one to the policy")
	}
	var err error
	if a.keys, err = openpgp.ReadKeyring(p.Keyring, keys); err != nil {
		return nil, err
	}
	for _, archive := range p.Archives {
		if archive.Format != policy.IndexPacman {
			continue
		}
		if err := a.addPlace(ctx, archive, "", archive.URLs); err != nil {
			return nil, err
		}
	}
	return a, errors.Join(forget(a.shared(), func(f fs.DirEntry) bool { return f.Type().IsRegular() }), forget(a.plans(), fs.DirEntry.IsDir))
}

// Available returns the PKGBUILDs of which the archives list packages, sorted by name.
// Only Archive, Name and Version are set.
func (a *PacmanArchives) Available() []Available {
	all := map[Available]bool{}
	for _, place := range a.places {
		for _, e := range place.packages {
			all[Available{Archive: place.index.Archive, Name: e.Source, Version: e.Version}] = true
		}
	}
	return slices.SortedFunc(maps.Keys(all), func(x, y Available) int {
		return cmp.Or(cmp.Compare(x.Name, y.Name), cmp.Compare(x.Version, y.Version), cmp.Compare(x.Archive, y.Archive))
	})
}

// Find returns name and version of the PKGBUILD that [PacmanArchives.Published] builds, if a
// database lists its packages.
func (a *PacmanArchives) Find(name, version string) (Available, bool) {
	fits := func(e repoindex.Entry) bool { return version == "" || version == e.Version }
	for _, place := range a.places {
		if e, ok := place.packages[name]; ok && fits(e) {
			return Available{Name: e.Source, Version: e.Version}, true
		}
		var versions []string // a package that a PKGBUILD no longer makes may still be listed
		for _, e := range place.packages {
			if e.Source == name && fits(e) {
				versions = append(versions, e.Version)
			}
		}
		if versions != nil {
			return Available{Name: name, Version: slices.MaxFunc(versions, packaging.CompareVersions)}, true
		}
	}
	return Available{}, false
}

// listed returns the packages of that PKGBUILD by their names. They can be in several archives.
func (a *PacmanArchives) listed(name, version string) map[string]repoindex.Entry {
	source, found := a.Find(name, version)
	all := map[string]repoindex.Entry{}
	for _, place := range a.places {
		for _, e := range place.packages {
			if found && e.Source == source.Name && e.Version == source.Version {
				all[e.Name] = e
			}
		}
	}
	return all
}
