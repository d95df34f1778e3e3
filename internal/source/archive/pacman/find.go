package pacman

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
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/archive"
)

const (
	maxSignature = 16 << 10 // bytes, pacman's own limit
	maxRequests  = 8        // at the same time
)

// endings are the file extensions of packages, the most recent format first.
var endings = []string{".pkg.tar.zst", ".pkg.tar.xz", ".pkg.tar.gz"}

// candidate is a possible location of a package. Its Index selects a [place], which is an
// archive's mirrors, one of its snapshots, or its directory of all versions. Its File is
// zero unless the place's database lists the package.
type candidate struct {
	buildenv.Package

	paths []string // below the URLs of its place
}

// candidates returns the locations to try for wanted, starting with those where a database
// lists it. If wanted has no architecture, it returns the candidates both for "any" and for
// the build machine's architecture, those of the likelier one first.
func (a *Catalog) candidates(wanted packaging.InstalledPackage) []candidate {
	if wanted.Architecture == "" {
		forAny := wanted
		forThis := wanted
		machine := packaging.Architecture(cmp.Or(a.config.Architecture, runtime.GOARCH))
		forAny.Architecture = "any"
		forThis.Architecture = archive.PacmanArchitecture(machine)
		// A wrong guess can fail, because Arch's archive redirects requests for missing files to
		// archive.org. A package seldom changes its architecture, so its listed version is the best guess.
		listsForThis := func(p place) bool { return p.packages[wanted.Name].Architecture == forThis.Architecture }
		if slices.ContainsFunc(a.places, listsForThis) && !a.isListed(forAny) {
			return append(a.candidates(forThis), a.candidates(forAny)...)
		}
		return append(a.candidates(forAny), a.candidates(forThis)...)
	}
	// Every place gives a candidate with guessed paths, because it may have files that its
	// database does not list. These are tried last, in the order of [placeKind].
	var listed, unlisted []candidate
	for i, place := range a.places {
		p := buildenv.Package{Name: wanted.Name, Version: wanted.Version, Architecture: wanted.Architecture, Index: i}
		unlisted = append(unlisted, candidate{p, place.paths(wanted)})
		if e, ok := place.entry(wanted); ok {
			p.File = buildenv.File{SHA256: e.SHA256, Size: e.Size}
			listed = append(listed, candidate{p, []string{e.File}})
		}
	}
	slices.SortStableFunc(unlisted, func(x, y candidate) int { return cmp.Compare(a.places[x.Index].kind, a.places[y.Index].kind) })
	return append(listed, unlisted...)
}

// find locates wanted and returns it with its signature. The result's Index refers to
// a.places. If no database lists the package, or the listed files are missing or signed by
// a key that is not permitted, find tries guessed paths, and downloads the package to learn
// its digest.
//
// If the mirrors of a place fail, find fails instead of trying the next place. The place
// becomes part of the release request, so the same command would otherwise open a different
// release.
func (a *Catalog) find(ctx context.Context, wanted packaging.InstalledPackage) (buildenv.Package, error) {
	var refused error // another archive may permit the key
	for _, c := range a.candidates(wanted) {
		p, err := a.locate(ctx, c)
		switch {
		// The candidate does not come from a database entry, so its digest is still unknown.
		case err == nil && p.File == buildenv.File{}:
			file, err := a.download(ctx, p, a.sharedDir())
			if err == nil {
				p.File, err = archive.Describe(file)
			}
			return p, err
		case err == nil:
			return p, nil
		case errors.Is(err, errSigner):
			if refused == nil {
				refused = err
			}
		case !fetch.All(err, fetch.ErrNotFound):
			return p, fmt.Errorf("package %s: %w", wanted, err)
		}
	}
	if refused == nil {
		refused = a.noPackage()
	}
	return buildenv.Package{}, fmt.Errorf("package %s: %w", wanted, refused)
}

// noPackage wraps errNoPackage, with the advice to add snapshots if the policy has none.
func (a *Catalog) noPackage() error {
	if slices.ContainsFunc(a.config.Archives, func(x policy.Archive) bool { return x.Snapshots != "" }) {
		return fmt.Errorf("%w, on its mirrors or in its snapshots", errNoPackage)
	}
	return fmt.Errorf("%w; for removed versions, add snapshots with the URL of the Arch Linux Archive to the policy", errNoPackage)
}

var (
	errNoPackage = errors.New("no archive of the suite has it")
	// errSigner marks a signature by a key that the archive does not permit.
	errSigner = errors.New("compare the archive's keys in the policy with the keyring")
)

// locate downloads the signature of c, and returns the package with Path and Signature set.
// It uses the first path whose signature names a permitted key, but does not verify the
// package itself.
func (a *Catalog) locate(ctx context.Context, c candidate) (buildenv.Package, error) {
	place := a.places[c.Index]
	var urls []string
	pathOf := map[string]string{}
	for _, directory := range place.directories(c.Name) {
		for _, path := range c.paths {
			url := fetch.URLs([]string{directory}, path+".sig")[0]
			urls = append(urls, url)
			pathOf[url] = path
		}
	}
	p := c.Package
	var refused error
	err := a.client.Get(ctx, urls, maxSignature, func(url string, body io.Reader) (err error) {
		p.Path = pathOf[url]
		if p.Signature, err = io.ReadAll(body); err != nil {
			return err
		}
		// Check the signing key now. Otherwise the rebuilders would reject the package, and
		// the release would fail.
		if err = a.keys[place.archive.Name].CheckSigner(p.Signature); err != nil {
			refused = fmt.Errorf("archive %s: %w; %w", place.archive.Name, err, errSigner)
			// Treat the file as missing, so that Get tries the next URL.
			return fetch.ErrNotFound
		}
		return nil
	})
	// Report the refused key only if no URL worked and none failed for another reason.
	if refused != nil && fetch.All(err, fetch.ErrNotFound) {
		return p, refused
	}
	return p, err
}

// sharedDir returns the cache directory for packages that many plans need.
func (a *Catalog) sharedDir() string { return filepath.Join(a.config.Cache, "packages") }

// download saves p in dir unless it is there already, and returns its path. In both cases
// it verifies the signature, name, version and architecture of the file.
func (a *Catalog) download(ctx context.Context, p buildenv.Package, dir string) (string, error) {
	name := path.Base(p.Path)
	place := a.places[p.Index]
	err := a.save(ctx, fetch.URLs(place.directories(p.Name), p.Path), dir, name, func(f *os.File) error {
		open := func() (io.Reader, error) { return io.NewSectionReader(f, 0, attest.MaxArtifactSize), nil }
		if err := a.keys[place.archive.Name].VerifyFile(p.Signature, open); err != nil {
			return err
		}
		// The signature does not cover the file name, and the key has signed other packages
		// and versions too.
		head, err := packaging.ReadPacmanHead(io.NewSectionReader(f, 0, attest.MaxArtifactSize))
		if err == nil && (head.Name != p.Name || head.Version != p.Version || head.Architecture != p.Architecture) {
			err = fmt.Errorf("its file is %s %s %s", head.Name, head.Version, head.Architecture)
		}
		return err
	})
	if err != nil {
		return "", fmt.Errorf("package %s: %w", p, err)
	}
	return filepath.Join(dir, name), nil
}

// save ensures that dir has a file called name that check accepts, and downloads it from
// urls if not.
func (a *Catalog) save(ctx context.Context, urls []string, dir, name string, check func(*os.File) error) error {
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

// Environment returns the build environment that consists of the packages in installed. at
// is the time of the build, and selects the snapshots to search. It downloads the signature
// of each package, but the package itself only if its digest is not known from a database.
func (a *Catalog) Environment(ctx context.Context, architecture string, installed []packaging.InstalledPackage, at time.Time) (buildenv.List, error) {
	withSnapshots := a.clone()
	if err := withSnapshots.addSnapshots(ctx, architecture, installed, at); err != nil {
		return buildenv.List{}, err
	}
	return withSnapshots.environment(ctx, architecture, installed)
}

// clone returns a copy to which snapshots can be added.
func (a *Catalog) clone() *Catalog {
	c := *a
	c.places = slices.Clone(a.places)
	return &c
}

// environment locates the packages in installed among a.places, and returns them as a build
// environment.
func (a *Catalog) environment(ctx context.Context, architecture string, installed []packaging.InstalledPackage) (buildenv.List, error) {
	list := buildenv.List{Architecture: architecture, Format: policy.IndexPacman, Keyring: a.keyring, Packages: make([]buildenv.Package, len(installed))}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxRequests)
	for i, wanted := range installed {
		group.Go(func() (err error) {
			list.Packages[i], err = a.find(groupCtx, wanted)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return buildenv.List{}, err
	}
	// Convert each Index from a position in a.places to a position in list.Indexes.
	for i, p := range list.Packages {
		x := a.places[p.Index].index
		number := slices.IndexFunc(list.Indexes, func(y buildenv.Index) bool { return x.Archive == y.Archive && x.Snapshot == y.Snapshot })
		if number < 0 {
			number = len(list.Indexes)
			list.Indexes = append(list.Indexes, x)
		}
		list.Packages[i].Index = number
	}
	// The space makes the order that of the sort key "NAME ARCHITECTURE", which Check
	// requires.
	slices.SortFunc(list.Packages, func(a, b buildenv.Package) int { return strings.Compare(a.Name+" ", b.Name+" ") })
	return list, list.Check()
}
