package backend

import (
	"context"
	"errors"
	"maps"
	"path"
	"path/filepath"
	"regexp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gomodules"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/project"
)

// locksDir is the directory, below a build's fetched inputs, for the dependencies that lock
// files such as Cargo.lock or package-lock.json list. The build has no network, so the
// rebuilder downloads them beforehand.
const locksDir = ".locks"

// fetchLocked downloads the dependencies in locks into site.In. If m is not nil, it also
// downloads the dependencies of that Go module, and the Go toolchain if the recipe names
// one.
func (c GitConfig) fetchLocked(ctx context.Context, job Job, site *Site, locks *lockfile.Set, m *gomodules.Module) (Inputs, error) {
	d := lockfile.Downloader{Mirrors: c.Mirrors, HTTP: c.Fetcher.Client, Cache: c.Go.Dir, Downloading: c.Go.Downloading}
	stored, err := d.Download(ctx, locks, job.Architecture, filepath.Join(site.In, locksDir))
	if err != nil {
		return nil, lockFailure(err)
	}
	var inputs Inputs
	if m != nil {
		if inputs, err = c.Go.fetch(ctx, site, m, job.Recipe.Parameters[project.ParamGo]); err != nil {
			return nil, err
		}
	}
	for _, s := range stored {
		inputs = append(inputs, Input{Name: path.Join(locksDir, s.Path), SHA256: s.SHA256, Size: s.Size})
	}
	return inputs, nil
}

// lockFailure attributes an error from downloading locked dependencies to the source, the
// download or the rebuilder's settings. It returns other errors unchanged.
func lockFailure(err error) error {
	if _, ok := errors.AsType[*lockfile.Refusal](err); ok {
		return &Failure{Outcome: attest.BuildFailed, Err: err}
	}
	if failed, ok := errors.AsType[*lockfile.DownloadError](err); ok { // retried later, since the mirror may be the cause
		why := because(attest.CauseDownload, failed.Remedy)
		why[attest.EnvironmentFound] = failed.Found
		return &Failure{Outcome: attest.FetchFailed, Err: &explained{err, why}}
	}
	if errors.Is(err, lockfile.ErrMirror) {
		return Fault(attest.CauseConfiguration, "fix the table mirrors in the rebuilder's settings", err)
	}
	return err
}

// useLocked adds to env the variables with which tools find the locked dependencies, and
// returns the steps that must run before those tools.
func useLocked(site *Site, p *project.Project, env map[string]string) []project.Step {
	if p.GoModules != nil {
		maps.Copy(env, goModulesEnvironment(site))
	}
	downloads := site.path(path.Join(inPath, locksDir))
	offline, script := p.Locks.Offline(downloads, site.path(site.scratch))
	maps.Copy(env, offline)
	if script == "" {
		return nil
	}
	return []project.Step{{Script: script, Args: []string{downloads}}}
}

// lacksLocked matches the messages that npm and cargo print when they are offline and need
// a package that was not downloaded.
var lacksLocked = regexp.MustCompile("code ENOTCACHED|location searched: directory source|you're using offline mode")

// networkFailure returns a failure if tail, the end of the build log, shows that the build
// tried to download something, and nil otherwise.
func networkFailure(tail []byte) error {
	if !lacksNetwork.Match(tail) && !lacksLocked.Match(tail) {
		return nil
	}
	return failuref(attest.BuildFailed, triedNetwork+"; under locks in %s, name a lock file that has all its dependencies, or add what it downloads to inputs or packages", project.FileName)
}
