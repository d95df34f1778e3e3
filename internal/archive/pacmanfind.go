package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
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
func (a *PacmanArchives) addPlace(ctx context.Context, archive policy.Archive, snapshot string, urls []string) error {
	place := pacmanPlace{index: buildenv.Index{Archive: archive.Name, Snapshot: snapshot}, urls: urls, packages: map[string]repoindex.Entry{}}
	for _, from := range urls {
		database, err := a.open(ctx, from+"/"+archive.Release+".db")
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("archive %s: %w", archive.Name, err)
		}
		err = repoindex.ReadPacman(database, func(e repoindex.Entry) error {
			if e.Irregular == "" { // else its names must not become paths or arguments
				place.packages[e.Name] = e
			}
			return nil
		})
		if err := errors.Join(err, database.Close()); err != nil {
			return fmt.Errorf("archive %s: %s: %w", archive.Name, from, err)
		}
		break
	}
	a.places = append(a.places, place)
	return nil
}

// addSnapshots adds the archives as they were at a time.
func (a *PacmanArchives) addSnapshots(ctx context.Context, at time.Time) error {
	for _, archive := range a.config.Archives {
		if archive.Format != policy.IndexPacman || archive.Snapshots == "" {
			continue
		}
		snapshot := at.UTC().Format(buildenv.SnapshotForm)
		if err := a.addPlace(ctx, archive, snapshot, []string{archive.Snapshots + "/" + snapshot}); err != nil {
			return err
		}
	}
	return nil
}

// find returns a package and its signature. Its Index is the number of the place. A package
// without architecture may be for any, or for this machine's.
func (a *PacmanArchives) find(ctx context.Context, wanted packaging.InstalledPackage) (buildenv.Package, error) {
	if wanted.Architecture == "" {
		wanted.Architecture = "any"
		if p, err := a.find(ctx, wanted); !errors.Is(err, errNoPackage) {
			return p, err
		}
		wanted.Architecture = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]
	}
	p := buildenv.Package{Name: wanted.Name, Version: wanted.Version, Architecture: wanted.Architecture}
	for i, place := range a.places {
		e, ok := place.packages[wanted.Name]
		if !ok || e.Version != wanted.Version || e.Architecture != wanted.Architecture {
			continue
		}
		for _, from := range place.urls {
			signature, err := a.signature(ctx, from+"/"+e.File)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			p.Index, p.Path, p.Signature, p.File = i, e.File, signature, buildenv.File{SHA256: e.SHA256, Size: e.Size}
			return p, err
		}
	}
	for i, place := range a.places {
		for _, from := range place.urls {
			for _, path := range pacmanPaths(wanted) {
				signature, err := a.signature(ctx, from+"/"+path)
				if errors.Is(err, fs.ErrNotExist) {
					continue
				}
				p.Index, p.Path, p.Signature = i, path, signature
				if err == nil {
					_, p.File, err = a.download(ctx, p, a.shared())
				}
				return p, err
			}
		}
	}
	return p, fmt.Errorf("package %s: %w; add the URL of a directory that has it to the policy", wanted, errNoPackage)
}

var errNoPackage = errors.New("no archive of the suite has it")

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

func (a *PacmanArchives) signature(ctx context.Context, of string) ([]byte, error) {
	body, err := a.open(ctx, of+".sig")
	if err != nil {
		return nil, err
	}
	defer body.Close()
	signature, err := io.ReadAll(io.LimitReader(body, maxPacmanSignature+1))
	if err == nil && (len(signature) == 0 || len(signature) > maxPacmanSignature) {
		err = fmt.Errorf("%s.sig has %d bytes, 1 to %d allowed", of, len(signature), maxPacmanSignature)
	}
	return signature, err
}

// shared is the directory for packages that many plans need.
func (a *PacmanArchives) shared() string { return filepath.Join(a.config.Cache, "packages") }

// download saves a package in a directory and returns its path, after verifying its signature.
func (a *PacmanArchives) download(ctx context.Context, p buildenv.Package, dir string) (string, buildenv.File, error) {
	var errs []error
	for _, from := range a.places[p.Index].urls {
		file, err := a.store(ctx, from+"/"+p.Path, dir, p.Path[strings.LastIndexByte(p.Path, '/')+1:])
		if err != nil {
			errs = append(errs, err)
			continue
		}
		found, err := a.verify(file, p.Signature)
		if err != nil { // another mirror may have the right one
			errs = append(errs, fmt.Errorf("%s: %w", from, err), os.Remove(file))
			continue
		}
		return file, found, nil
	}
	return "", buildenv.File{}, fmt.Errorf("package %s: %w", p, errors.Join(errs...))
}

func (a *PacmanArchives) verify(file string, signature []byte) (buildenv.File, error) {
	f, err := os.Open(file)
	if err != nil {
		return buildenv.File{}, err
	}
	defer f.Close()
	h := sha256.New()
	size, err := io.Copy(h, f)
	if err != nil {
		return buildenv.File{}, err
	}
	err = a.keys.VerifyFile(signature, func() (io.Reader, error) {
		_, err := f.Seek(0, io.SeekStart)
		return f, err
	})
	return buildenv.File{SHA256: attest.Digest(h.Sum(nil)), Size: size}, err
}

// Environment finds the packages that were installed at a time. It downloads only those that
// no database lists any more.
func (p Pacman) Environment(ctx context.Context, architecture string, installed []packaging.InstalledPackage, at time.Time) (buildenv.List, error) {
	archives, err := p.Open(ctx)
	if err != nil {
		return buildenv.List{}, err
	}
	if err := archives.addSnapshots(ctx, at); err != nil {
		return buildenv.List{}, err
	}
	return archives.environment(ctx, architecture, installed)
}

func (a *PacmanArchives) environment(ctx context.Context, architecture string, installed []packaging.InstalledPackage) (buildenv.List, error) {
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
