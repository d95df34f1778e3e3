package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/fetch"
)

// pacmanPlace is an archive at one time: now, or as a snapshot.
type pacmanPlace struct {
	index buildenv.Index
	urls  []string
	// packages are those of the database, by name. A directory of old packages has no database.
	packages map[string]repoindex.Entry
}

const (
	maxPacmanSignature = 16 << 10 // bytes, pacman's own limit
	pacmanRequests     = 8        // at the same time
)

// endings of packages, the newest first.
var pacmanEndings = []string{".pkg.tar.zst", ".pkg.tar.xz", ".pkg.tar.gz"}

// addPlace reads the database of an archive, from the first of the URLs that has one.
func (a *Pacman) addPlace(ctx context.Context, archive policy.Archive, snapshot string, urls []string) error {
	place := pacmanPlace{index: buildenv.Index{Archive: archive.Name, Snapshot: snapshot}, urls: urls}
	err := a.client.Get(ctx, fetch.URLs(urls, archive.Release+".db"), repoindex.MaxDatabase, func(_ string, database io.Reader) error {
		packages := map[string]repoindex.Entry{}
		err := repoindex.ReadPacman(database, func(e repoindex.Entry) error {
			if e.Irregular == "" { // else its names must not become paths or arguments
				packages[e.Name] = e
			}
			return nil
		})
		if err == nil {
			place.packages = packages
		}
		return err
	})
	if err != nil && !fetch.All(err, fetch.ErrNotFound) {
		return fmt.Errorf("archive %s: %w", archive.Name, err)
	}
	a.places = append(a.places, place)
	return nil
}

// addSnapshots adds the archives as they were at a time.
func (a *Pacman) addSnapshots(ctx context.Context, at time.Time) error {
	for _, archive := range a.config.Archives {
		if archive.Snapshots == "" {
			continue
		}
		snapshot := at.UTC().Format(buildenv.SnapshotForm)
		if err := a.addPlace(ctx, archive, snapshot, []string{archive.Snapshots + "/" + snapshot}); err != nil {
			return err
		}
	}
	return nil
}

// pacmanCandidate is where a package may be. Its File is zero unless a database lists it.
type pacmanCandidate struct {
	buildenv.Package

	paths []string // below the URLs of its place
}

// candidates returns where to look for a package: first where a database lists it. A package
// without architecture may be for any, or for this machine's.
func (a *Pacman) candidates(wanted packaging.InstalledPackage) []pacmanCandidate {
	if wanted.Architecture == "" {
		forAny, forThis := wanted, wanted
		forAny.Architecture, forThis.Architecture = "any", cmp.Or(pacmanArchitectures[runtime.GOARCH], runtime.GOARCH)
		return append(a.candidates(forAny), a.candidates(forThis)...)
	}
	var listed, unlisted []pacmanCandidate
	for i, place := range a.places {
		p := buildenv.Package{Name: wanted.Name, Version: wanted.Version, Architecture: wanted.Architecture, Index: i}
		unlisted = append(unlisted, pacmanCandidate{p, pacmanPaths(wanted)})
		if e, ok := place.packages[p.Name]; ok && e.Version == p.Version && e.Architecture == p.Architecture {
			p.File = buildenv.File{SHA256: e.SHA256, Size: e.Size}
			listed = append(listed, pacmanCandidate{p, []string{e.File}})
		}
	}
	return append(listed, unlisted...)
}

// pacmanArchitectures are pacman's names where they differ from Go's.
var pacmanArchitectures = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}

// find returns a package and its signature. Its Index is the number of the place.
//
// The place is part of the request. So a place whose mirrors fail is not skipped: the same
// command would then open another release.
func (a *Pacman) find(ctx context.Context, wanted packaging.InstalledPackage) (buildenv.Package, error) {
	for _, c := range a.candidates(wanted) {
		p, err := a.locate(ctx, c)
		switch {
		case err == nil && p.File == buildenv.File{}:
			file, err := a.download(ctx, p, a.shared())
			if err == nil {
				p.File, err = describe(file)
			}
			return p, err
		case err == nil:
			return p, nil
		case !fetch.All(err, fetch.ErrNotFound):
			return p, fmt.Errorf("package %s: %w", wanted, err)
		}
	}
	return buildenv.Package{}, fmt.Errorf("package %s: %w", wanted, errNoPackage)
}

var errNoPackage = errors.New("no archive of the suite has it; add the URL of a directory that has it to the policy")

// locate completes a candidate with the first of its paths that has a signature.
func (a *Pacman) locate(ctx context.Context, c pacmanCandidate) (buildenv.Package, error) {
	var urls []string
	pathOf := map[string]string{}
	for _, mirror := range a.places[c.Index].urls {
		for _, path := range c.paths {
			url := fetch.URLs([]string{mirror}, path+".sig")[0]
			urls, pathOf[url] = append(urls, url), path
		}
	}
	p := c.Package
	err := a.client.Get(ctx, urls, maxPacmanSignature, func(url string, body io.Reader) (err error) {
		p.Path = pathOf[url]
		if p.Signature, err = io.ReadAll(body); err == nil && len(p.Signature) == 0 {
			err = errors.New("the signature is empty")
		}
		return err
	})
	return p, err
}

// pacmanPaths are where a directory of old packages may have one: in the directory itself, or
// as in b/bash.
func pacmanPaths(p packaging.InstalledPackage) []string {
	var paths []string
	for _, directory := range []string{"", p.Name[:1] + "/" + p.Name + "/"} {
		for _, ending := range pacmanEndings {
			paths = append(paths, directory+p.String()+ending)
		}
	}
	return paths
}

// shared is the directory for packages that many plans need.
func (a *Pacman) shared() string { return filepath.Join(a.config.Cache, "packages") }

// download saves a package in a directory unless it is there, and returns its path. It verifies
// the signature either way.
func (a *Pacman) download(ctx context.Context, p buildenv.Package, dir string) (string, error) {
	name := path.Base(p.Path)
	err := a.save(ctx, fetch.URLs(a.places[p.Index].urls, p.Path), dir, name, func(f *os.File) error {
		return a.keys.VerifyFile(p.Signature, func() (io.Reader, error) {
			_, err := f.Seek(0, io.SeekStart)
			return f, err
		})
	})
	if err != nil {
		return "", fmt.Errorf("package %s: %w", p, err)
	}
	return filepath.Join(dir, name), nil
}

// save makes sure that a directory has a file of this name that check accepts. If it has none,
// the file is downloaded.
func (a *Pacman) save(ctx context.Context, urls []string, dir, name string, check func(*os.File) error) error {
	if err := attest.CheckArtifactName(name); err != nil {
		return err
	}
	file := filepath.Join(dir, name)
	if f, err := os.Open(file); err == nil && errors.Join(check(f), f.Close()) == nil {
		return nil
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	return a.client.Get(ctx, urls, attest.MaxArtifactSize, func(_ string, body io.Reader) error { return fetch.StoreChecked(file, body, check) })
}

// Environment finds the packages that were installed at a time. It downloads only those that
// no database lists any more.
func (a *Pacman) Environment(ctx context.Context, architecture string, installed []packaging.InstalledPackage, at time.Time) (buildenv.List, error) {
	then := a.clone()
	if err := then.addSnapshots(ctx, at); err != nil {
		return buildenv.List{}, err
	}
	return then.environment(ctx, architecture, installed)
}

// clone returns a copy to which snapshots can be added.
func (a *Pacman) clone() *Pacman {
	c := *a
	c.places = slices.Clone(a.places)
	return &c
}

func (a *Pacman) environment(ctx context.Context, architecture string, installed []packaging.InstalledPackage) (buildenv.List, error) {
	list := buildenv.List{Architecture: architecture, Format: policy.IndexPacman, Packages: make([]buildenv.Package, len(installed))}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(pacmanRequests)
	for i, wanted := range installed {
		group.Go(func() (err error) {
			list.Packages[i], err = a.find(groupCtx, wanted)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return buildenv.List{}, err
	}
	number := map[int]int{} // of an index, by the number of its place
	for i := range list.Packages {
		place := list.Packages[i].Index
		if _, ok := number[place]; !ok {
			number[place] = len(list.Indexes)
			list.Indexes = append(list.Indexes, a.places[place].index)
		}
		list.Packages[i].Index = number[place]
	}
	slices.SortFunc(list.Packages, func(a, b buildenv.Package) int { return strings.Compare(a.Name+" ", b.Name+" ") })
	var keyring strings.Builder
	if err := a.keys.Write(&keyring); err != nil {
		return buildenv.List{}, err
	}
	list.Keyring = []byte(keyring.String())
	return list, list.Check()
}
