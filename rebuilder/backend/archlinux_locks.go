package backend

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// locksOf returns the lock files, such as Cargo.lock or go.sum, that the recipe of an Arch
// Linux package names, each as SOURCE/PATH. The build has no network, so the rebuilder
// downloads the dependencies that they list beforehand.
func locksOf(job Job) []string {
	return strings.Fields(job.Recipe.Parameters[lockfile.PKGBUILDParameter])
}

// checkLocks refuses the recipe if the names of its lock files are invalid, or if the
// SOURCE part of one is not among sources.
func checkLocks(job Job, sources []string) error {
	if err := lockfile.CheckNames(locksOf(job)); err != nil {
		return refuse("parameter %q: %w", lockfile.PKGBUILDParameter, err)
	}
	for _, name := range locksOf(job) {
		if !slices.Contains(sources, lockfile.SourceOf(name)) {
			return refuse("no source is named %s", lockfile.SourceOf(name))
		}
	}
	return nil
}

// fetchLocked downloads the dependencies that the recipe's lock files list into site.In,
// which must already contain the sources.
func (a archlinux) fetchLocked(ctx context.Context, job Job, site *Site, repositories map[string]*gitsource.Mirror) (Inputs, error) {
	if len(locksOf(job)) == 0 {
		return nil, nil
	}
	locked, err := readLocks(ctx, job, site, repositories)
	if err != nil {
		return nil, err
	}
	inputs, err := a.cfg.fetchLocked(ctx, job, site, &locked.Packages, locked.Go)
	if err != nil {
		return nil, err
	}
	site.locked = &locked
	return inputs, locked.Packages.WriteWrappers(filepath.Join(site.In, locksDir), site.path(path.Join(inPath, locksDir)))
}

// readLocks finds the recipe's lock files in the downloaded sources and repositories, and
// parses them.
func readLocks(ctx context.Context, job Job, site *Site, repositories map[string]*gitsource.Mirror) (lockfile.Locked, error) {
	var sources lockfile.Sources
	for _, s := range job.Recipe.Sources {
		if !slices.ContainsFunc(locksOf(job), func(name string) bool { return lockfile.SourceOf(name) == s.Name }) {
			continue
		}
		var err error
		if isPin(job, s) {
			err = searchRepository(ctx, &sources, job, s, repositories)
		} else {
			err = searchFile(ctx, &sources, site, s)
		}
		if err != nil {
			return lockfile.Locked{}, err
		}
	}
	locked, err := sources.Read(locksOf(job))
	if err != nil {
		return lockfile.Locked{}, refuse("%w", err)
	}
	return locked, nil
}

// searchRepository adds a Git repository to the sources that are searched for lock files.
// pin is the source file that names the repository. A read error is not blamed on the
// recipe, because git has already verified the repository.
func searchRepository(ctx context.Context, sources *lockfile.Sources, job Job, pin attest.Source, repositories map[string]*gitsource.Mirror) error {
	name, err := repositoryName(job, pin)
	if err != nil {
		return err
	}
	return sources.AddTar(ctx, pin.Name, repositories[name].Archive)
}

// searchFile adds the file s to the sources that are searched for lock files. Errors other
// than those of the file system are blamed on the recipe.
func searchFile(ctx context.Context, sources *lockfile.Sources, site *Site, s attest.Source) error {
	err := sources.AddFile(ctx, s.Name, filepath.Join(site.In, s.Name))
	if _, isDiskError := errors.AsType[*fs.PathError](err); isDiskError || err == nil {
		return err
	}
	return refuse("%w", err)
}

// setLockedEnv sets the variables in spec with which the build's tools find the locked
// dependencies. It leaves the choice of the tools' own directories to the PKGBUILD, because
// those paths end up in the packages.
func (s *Site) setLockedEnv(spec *sandbox.Spec) {
	if s.locked == nil {
		return
	}
	if s.locked.Go != nil {
		modules := goModulesEnvironment(s)
		spec.Env["GOPROXY"] = modules["GOPROXY"]
		spec.Env["GOSUMDB"] = modules["GOSUMDB"]
	}
	if !s.locked.Packages.Empty() {
		spec.Env["PATH"] = s.path(path.Join(inPath, locksDir, lockfile.WrapperDir)) + ":" + spec.Env["PATH"]
	}
}
