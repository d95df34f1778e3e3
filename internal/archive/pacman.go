package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/fetch"
)

// pacmanKeyring is where Arch Linux and others install the keys of their packagers.
const pacmanKeyring = "/usr/share/pacman/keyrings/archlinux.gpg"

// Pacman is the [Catalog] of archives for pacman. As for pacman, an archive hides packages of the
// same name in later ones.
type Pacman struct {
	config Config
	client fetch.Client
	keys   openpgp.Keyring
	places []pacmanPlace
}

// OpenPacman reads the databases of the archives for pacman.
func OpenPacman(ctx context.Context, c Config) (*Pacman, error) {
	c, err := c.only(policy.IndexPacman)
	if err != nil {
		return nil, err
	}
	keyring, err := config.ReadFile(cmp.Or(c.Keyring, pacmanKeyring), openpgp.MaxKeyring)
	if err != nil {
		return nil, failure.Advise(err, "give --archive-keyring FILE, with the certificates of the packagers")
	}
	var keys []string
	for _, archive := range c.Archives {
		keys = append(keys, archive.Keys...)
	}
	a := &Pacman{config: c, client: c.client()}
	if a.keys, err = openpgp.ReadKeyring(keyring, keys); err != nil {
		return nil, err
	}
	for _, archive := range c.Archives {
		if err := a.addPlace(ctx, archive, "", archive.URLs); err != nil {
			return nil, err
		}
	}
	return a, errors.Join(forget(a.shared(), func(f fs.DirEntry) bool { return f.Type().IsRegular() }), forget(a.plans(), fs.DirEntry.IsDir))
}

// Close implements [Catalog].
func (a *Pacman) Close() { a.client.Close() }

// Builds implements [Catalog]. makepkg makes all packages of a PKGBUILD together.
func (*Pacman) Builds(Available, Packages) []Packages { return []Packages{Together} }

// Next implements [Catalog]. A package says how it was built, so there is nothing else to try.
func (*Pacman) Next(context.Context, Try) (*Plan, error) { return nil, ErrLastTry }

// Available implements [Catalog]. The sources are PKGBUILDs.
func (a *Pacman) Available() []Available {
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

// Find implements [Catalog]. It sets only Name and Version.
func (a *Pacman) Find(name, version string) (Available, bool) {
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
func (a *Pacman) listed(name, version string) map[string]repoindex.Entry {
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
