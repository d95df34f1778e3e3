package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// pacmanKeyrings are where Arch Linux and Debian install the keys of Arch's packagers.
var pacmanKeyrings = []string{"/usr/share/pacman/keyrings/archlinux.gpg", "/usr/share/keyrings/archlinux.gpg"}

// Pacman is the [Catalog] of archives for pacman. As for pacman, an archive hides packages of the
// same name in later ones.
type Pacman struct {
	config Config
	client fetch.Client
	// keyring has the certificates of all archives, for the agents.
	keyring []byte
	// keys are those of each archive, by its name.
	keys   map[string]openpgp.Keyring
	places []pacmanPlace
}

// OpenPacman reads the databases of the archives for pacman.
func OpenPacman(ctx context.Context, c Config) (*Pacman, error) {
	c, err := c.only(policy.IndexPacman)
	if err != nil {
		return nil, err
	}
	a := &Pacman{config: c, client: c.client()}
	if err := a.readKeys(); err != nil {
		return nil, err
	}
	for _, archive := range c.Archives {
		place := newPlace(onMirrors, archive, archive.URLs)
		if err := a.readDatabase(ctx, &place); err != nil {
			return nil, err
		}
		a.places = append(a.places, place)
		if archive.Snapshots != "" {
			a.places = append(a.places, newPlace(inAllVersions, archive, nil))
		}
	}
	return a, errors.Join(forget(a.shared(), func(f fs.DirEntry) bool { return f.Type().IsRegular() }), forget(a.plans(), fs.DirEntry.IsDir))
}

func (a *Pacman) readKeys() error {
	exists := func(file string) bool { _, err := os.Stat(file); return err == nil }
	file := cmp.Or(a.config.Keyring, pacmanKeyrings[max(0, slices.IndexFunc(pacmanKeyrings, exists))])
	data, err := userfile.ReadFile(file, openpgp.MaxKeyring)
	if err != nil {
		return failure.Advise(err, "install archlinux-keyring, or give --archive-keyring FILE with the certificates of the packagers")
	}
	var fingerprints []string
	for _, archive := range a.config.Archives {
		fingerprints = append(fingerprints, archive.Keys...)
	}
	all, err := openpgp.ReadKeyring(data, fingerprints)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	var written bytes.Buffer
	if err := all.Write(&written); err != nil {
		return err
	}
	a.keyring, a.keys = written.Bytes(), map[string]openpgp.Keyring{}
	for _, archive := range a.config.Archives {
		keys := all // reading Arch's keyring takes a third of a second, and most archives share their keys
		if slices.ContainsFunc(fingerprints, func(f string) bool { return !slices.Contains(archive.Keys, f) }) {
			// An archive without any key in the file fails only if one of its packages is required.
			if keys, err = openpgp.ReadKeyring(data, archive.Keys); err != nil && !errors.Is(err, openpgp.ErrNotVouched) {
				return fmt.Errorf("%s: %w", file, err)
			}
		}
		a.keys[archive.Name] = keys
	}
	return nil
}

// Close implements [Catalog].
func (a *Pacman) Close() { a.client.Close() }

// Builds implements [Catalog]. makepkg makes all packages of a PKGBUILD together.
func (*Pacman) Builds(Available, Packages) []Packages { return []Packages{Together} }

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
