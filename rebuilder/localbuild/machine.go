package localbuild

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// Directories in the cache.
const (
	buildDir    = "build"    // parent of the other directories
	packagesDir = "packages" // environments and their packages
	goDir       = "go"       // Go toolchains, and the locked files of all languages
	resultsDir  = "results"  // files and logs of runs that failed or differed
	scratchDir  = "scratch"  // temporary files of one run
	workDir     = "work"     // work directory of the sandbox
)

// Limits on the contents of the cache.
const (
	keptEnvironments = 4
	keptPackageBytes = 4 << 30
	keptResults      = 3
)

// machine holds the local resources of one run of reprosign build: the locked cache
// directory, the sandbox and the build environments. The code calls an environment a root,
// short for root file system.
type machine struct {
	Options

	// dir is buildDir in the cache, and scratch is scratchDir in dir.
	dir, scratch string
	lock         *durable.Locked
	box          *sandbox.Sandbox
	work         string       // the work directory of box
	roots        *roots.Store // nil until an environment is needed
	files        localFiles
	catalog      archive.Catalog // nil unless a .buildinfo is rebuilt; some paths in files belong to it
}

// openMachine locks the cache, creates an empty scratch directory and opens the sandbox.
// The caller must close the result.
func openMachine(ctx context.Context, o Options) (*machine, error) {
	m, err := lockMachine(ctx, o)
	if err != nil {
		return nil, err
	}
	// A run that was killed leaves its scratch directory behind.
	err = errors.Join(m.removeScratch(), os.Mkdir(m.scratch, 0o700), os.MkdirAll(filepath.Join(m.dir, workDir), 0o700))
	if err == nil {
		err = m.openSandbox(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, m.close())
	}
	return m, nil
}

// lockMachine creates the cache directory if necessary and locks it. It blocks while
// another run holds the lock.
func lockMachine(ctx context.Context, o Options) (_ *machine, err error) {
	if o.Cache == "" {
		return nil, failure.Usagef("no home directory to keep build environments in; pass --cache DIRECTORY")
	}
	m := &machine{Options: o, files: localFiles{}}
	if m.dir, err = filepath.Abs(filepath.Join(o.Cache, buildDir)); err != nil {
		return nil, err
	}
	m.scratch = filepath.Join(m.dir, scratchDir)
	err = os.MkdirAll(m.dir, 0o700)
	if err == nil {
		m.lock, err = durable.Lock(ctx, m.dir, durable.Directory, func() { o.Progress.Wait("another reprosign build uses " + m.dir) })
	}
	if err != nil {
		return nil, failure.Advise(fmt.Errorf("opening the cache: %w", err), "choose another directory with --cache")
	}
	return m, nil
}

func (m *machine) close() error {
	errs := []error{m.removeScratch()}
	if m.catalog != nil {
		m.catalog.Close()
	}
	if m.roots != nil {
		errs = append(errs, m.roots.Close())
	}
	return errors.Join(append(errs, m.lock.Close())...)
}

// openRoots opens the store of build environments, unless it is already open.
func (m *machine) openRoots(ctx context.Context) (err error) {
	if m.roots != nil {
		return nil
	}
	if err := m.checkRoots(ctx); err != nil {
		return err
	}
	dir := filepath.Join(m.dir, packagesDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	m.roots, err = roots.Open(ctx, roots.Config{Dir: dir, Limit: keptPackageBytes, Roots: keptEnvironments, Sandbox: m.box, Open: m.files.open})
	return err
}

// newResultsDir creates a directory for the files and logs of the two builds, and returns
// its path. It removes the oldest such directories, so that at most keptResults remain.
func (m *machine) newResultsDir() (string, error) {
	parent := filepath.Join(m.dir, resultsDir)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	earlier, err := os.ReadDir(parent) // sorted by name, and so by time
	if err != nil {
		return "", err
	}
	for _, old := range earlier[:max(0, len(earlier)-(keptResults-1))] {
		if err := os.RemoveAll(filepath.Join(parent, old.Name())); err != nil {
			return "", err
		}
	}
	return os.MkdirTemp(parent, time.Now().UTC().Format("20060102-150405-"))
}

// ClearCache removes the build environments, downloads, results and work files in the build
// directory of Options.Cache. An unprivileged user cannot do this with rm, because the
// files of build environments belong to subordinate uids.
func ClearCache(ctx context.Context, o Options) error {
	m, err := lockMachine(ctx, o)
	if err != nil {
		return err
	}
	defer m.lock.Close()
	if err := m.removeScratch(); err != nil {
		return err
	}
	// The directory itself stays: another run may be waiting for its lock.
	for _, name := range []string{packagesDir, goDir, resultsDir, workDir} {
		dir := filepath.Join(m.dir, name)
		err := os.RemoveAll(dir)
		if errors.Is(err, fs.ErrPermission) {
			err = sandbox.RemoveRoot(ctx, dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// openSandbox opens the strongest sandbox that works here.
func (m *machine) openSandbox(ctx context.Context) (err error) {
	cfg := sandbox.Config{Level: sandbox.Auto, WorkDir: filepath.Join(m.dir, workDir)}
	m.box, err = sandbox.Open(ctx, cfg)
	if errors.Is(err, sandbox.ErrInsecure) && os.Geteuid() == 0 {
		// Without namespaces, the build's uid needs access to the work directory, but it
		// cannot enter root's home.
		if cfg.WorkDir, err = m.newOutsideWorkDir("/var/tmp"); err != nil {
			return err
		}
		m.box, err = sandbox.Open(ctx, cfg)
	}
	m.work = cfg.WorkDir
	if err == nil && m.box.Level() == attest.IsolationUID {
		m.Progress.Warnf("the full sandbox does not work here (%s), so the builds can use the network, which the rebuilders' builds cannot", m.box.Report().Cause())
		if advice := m.box.Report().Advice(); advice != "" {
			m.Progress.Hintf("%s", advice)
		}
	}
	return err
}

// checkRoots returns an error if this machine cannot install a build environment.
func (m *machine) checkRoots(ctx context.Context) error {
	err := m.box.CheckRoots(ctx)
	if !errors.Is(err, sandbox.ErrNoRoots) {
		return err
	}
	return failure.Advise(err, "--no-environment builds with the tools of this machine, unless the build file names an image")
}
