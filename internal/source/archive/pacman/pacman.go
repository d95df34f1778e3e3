// Package pacman plans rebuilds of PKGBUILDs from archives for pacman.
package pacman

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Catalog is the [archive.Catalog] of archives for pacman. Its sources are PKGBUILDs, the
// scripts from which makepkg builds packages. As in pacman, a search by name prefers
// earlier archives.
type Catalog struct {
	config archive.Config
	client fetch.Client
	// keyring has the certificates of all archives, for the rebuilders.
	keyring []byte
	// keys holds the keyring of each archive, by the archive's name.
	keys map[string]openpgp.Keyring
	// places are the locations at which packages are looked for, such as an archive's
	// mirrors or one of its snapshots.
	places []place
}

// Open reads the databases of the archives for pacman.
func Open(ctx context.Context, c archive.Config) (*Catalog, error) {
	c, err := c.Only(policy.IndexPacman)
	if err != nil {
		return nil, err
	}
	a := &Catalog{config: c, client: c.Client()}
	if err := a.readKeys(); err != nil {
		return nil, err
	}
	for _, repo := range c.Archives {
		place := newPlace(onMirrors, repo, repo.URLs)
		if err := a.readDatabase(ctx, &place); err != nil {
			return nil, err
		}
		a.places = append(a.places, place)
		// Also search the Arch Linux Archive, which keeps older versions of packages.
		if repo.Snapshots != "" {
			a.places = append(a.places, newPlace(inAllVersions, repo, nil))
		}
	}
	// Remove old packages and plan directories from the cache.
	return a, errors.Join(archive.Prune(a.sharedDir(), func(f fs.DirEntry) bool { return f.Type().IsRegular() }), archive.Prune(a.plansDir(), fs.DirEntry.IsDir))
}

// readKeys reads the packagers' certificates, and sets a.keyring and a.keys.
func (a *Catalog) readKeys() error {
	file := cmp.Or(a.config.Keyring, "the keyrings of this machine")
	data, err := a.config.ReadKeyring()
	if err == nil && len(data) == 0 {
		err = fmt.Errorf("no certificate of the packagers is in %s", file)
	}
	if err != nil {
		return failure.Advise(err, archive.KeyringAdvice+"; Arch's package is archlinux-keyring")
	}
	var fingerprints []string
	for _, repo := range a.config.Archives {
		fingerprints = append(fingerprints, repo.Keys...)
	}
	all, err := openpgp.ReadKeyring(data, fingerprints)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	var written bytes.Buffer
	if err := all.Write(&written); err != nil {
		return err
	}
	a.keyring = written.Bytes()
	a.keys = map[string]openpgp.Keyring{}
	for _, repo := range a.config.Archives {
		keys := all // reading Arch's keyring takes a third of a second, and most archives share their keys
		// Read a separate keyring only if another archive has a key that this one lacks.
		if slices.ContainsFunc(fingerprints, func(f string) bool { return !slices.Contains(repo.Keys, f) }) {
			// An archive without any key in the file fails only if one of its packages is required.
			keys, err = openpgp.ReadKeyring(data, repo.Keys)
			if err != nil && !errors.Is(err, openpgp.ErrNotVouched) {
				return fmt.Errorf("%s: %w", file, err)
			}
		}
		a.keys[repo.Name] = keys
	}
	return nil
}

// Close implements [archive.Catalog].
func (a *Catalog) Close() { a.client.Close() }

// Builds implements [archive.Catalog]. makepkg makes all packages of a PKGBUILD together.
func (*Catalog) Builds(archive.Available, archive.Packages) []archive.Packages {
	return []archive.Packages{archive.Together}
}

// Available implements [archive.Catalog]. The sources are PKGBUILDs.
func (a *Catalog) Available() []archive.Available {
	all := map[archive.Available]bool{}
	for _, place := range a.places {
		for _, e := range place.packages {
			all[archive.Available{Archive: place.index.Archive, Name: e.Source, Version: e.Version}] = true
		}
	}
	return slices.SortedFunc(maps.Keys(all), func(x, y archive.Available) int {
		return cmp.Or(cmp.Compare(x.Name, y.Name), cmp.Compare(x.Version, y.Version), cmp.Compare(x.Archive, y.Archive))
	})
}

// Find implements [archive.Catalog]. name may be the name of a package or of its PKGBUILD.
// The result has only Name and Version set.
func (a *Catalog) Find(name, version string) (archive.Available, bool) {
	fits := func(e repoindex.Entry) bool { return version == "" || version == e.Version }
	for _, place := range a.places {
		if e, ok := place.packages[name]; ok && fits(e) {
			return archive.Available{Name: e.Source, Version: e.Version}, true
		}
		var versions []string // a package that a PKGBUILD no longer makes may still be listed
		for _, e := range place.packages {
			if e.Source == name && fits(e) {
				versions = append(versions, e.Version)
			}
		}
		if versions != nil {
			return archive.Available{Name: name, Version: slices.MaxFunc(versions, packaging.CompareVersions)}, true
		}
	}
	return archive.Available{}, false
}

// listed returns, by name, the listed packages of the PKGBUILD that [Catalog.Find] finds
// for name and version. They can be in several archives.
func (a *Catalog) listed(name, version string) map[string]repoindex.Entry {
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
