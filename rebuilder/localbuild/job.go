package localbuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gomodules"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/internal/source/scaffold"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// localFiles maps the digest and size of an input file to its path on this machine. It
// stands in for the files that a publisher would upload with the request.
type localFiles map[buildenv.File]string

func (l localFiles) open(_ context.Context, f buildenv.File) (io.ReadCloser, error) {
	return os.Open(l[f])
}

func (l localFiles) add(files []archive.File) {
	for _, f := range files {
		l[f.File] = f.Path
	}
}

// job is a local build of the same work that a rebuilder would receive.
type job struct {
	*machine

	work     backend.Job
	plan     *project.Plan      // derived from the build file; nil for a Debian source package
	findings []scaffold.Finding // problems found in the source tree
	// committed is the time of the commit.
	committed time.Time
	commit    *builddiff.Commit // the commit's files, for --compare; may be nil
	inImage   bool              // the build file names a container image
}

// prepareJob creates the job for src. It builds the recipe in the same way as the submit
// command.
func (m *machine) prepareJob(ctx context.Context, src *source) (*job, error) {
	if m.DebianSource != "" {
		return m.prepareDebian(ctx)
	}
	packsDir, err := os.MkdirTemp(m.scratch, "packs-")
	if err != nil {
		return nil, err
	}
	gitRecipe, err := recipe.FromGit(ctx, src.target, packsDir, recipe.GitOptions{
		Fetch: gitsource.Options{Progress: &lineWriter{line: m.Step}},
		Plan:  project.Options{Source: m.Source, Version: m.Version, Rules: m.Rules, Architecture: packaging.Architecture(runtime.GOARCH)},
	})
	if err != nil {
		return nil, err
	}
	defer gitRecipe.Close()
	if m.Rules == 0 { // with --rules, the user repeats an earlier release
		if err := gitRecipe.CheckSlips(); err != nil {
			return nil, err
		}
	}
	if gitRecipe.Checked.Dirty {
		m.Progress.Warnf(dirtyCheckoutWarning)
	}
	// src.copy is a temporary copy of the user's checkout. If there is one, openSource has
	// already done these two steps on the original.
	if src.copy == nil {
		m.warnOfHistory(gitRecipe.Checked)
		src.commit = m.readCommit(ctx, gitRecipe.Checked)
	}
	from := fmt.Sprintf("tag %s, commit %.12s", gitRecipe.Checked.Tag, gitRecipe.Checked.Commit)
	if src.copy != nil {
		from = "HEAD"
	}
	m.Step(fmt.Sprintf("%s %s from %s: %s", gitRecipe.Source, gitRecipe.Version, from, gitRecipe.Builds))
	if toolchain := gitRecipe.Recipe.Parameters[project.ParamGo]; toolchain != "" {
		m.Step("Go toolchain: " + toolchain)
	}
	for _, warning := range gitRecipe.Warnings() {
		m.Progress.Warnf("%s", warning)
	}
	archives, err := m.addEnvironment(ctx, gitRecipe)
	if err != nil {
		return nil, err
	}
	m.files.add(gitRecipe.Files)
	work := backend.Job{Source: gitRecipe.Source, Version: gitRecipe.Version, Architecture: gitRecipe.Architecture, Recipe: gitRecipe.Recipe, Archives: archives}
	return &job{m, work, gitRecipe.Plan, m.review(gitRecipe, src), gitRecipe.Checked.Time, src.commit, gitRecipe.Image != ""}, nil
}

// addEnvironment prepares the build environment of g. If the environment is made from
// packages, it pins them in g's recipe and returns their archives. For a container image or
// this machine's own tools, it returns no archives.
func (m *machine) addEnvironment(ctx context.Context, g *recipe.Git) ([]policy.Archive, error) {
	switch {
	case g.Image != "":
		m.Step("environment: image " + g.Image)
		return nil, m.openRoots(ctx)
	case m.Environment.None:
		m.Step("environment: the tools of this machine")
		return nil, nil
	}
	config, err := m.openArchives(ctx, g.Architecture)
	if err != nil {
		return nil, err
	}
	return config.Archives, g.AddEnvironment(ctx, config)
}

// openArchives opens the store of build environments, and returns the configuration of the
// archives from which packages are installed.
func (m *machine) openArchives(ctx context.Context, architecture string) (archive.Config, error) {
	archives, err := m.Environment.archives()
	if err != nil {
		return archive.Config{}, err
	}
	if err := m.openRoots(ctx); err != nil {
		return archive.Config{}, err
	}
	m.Step(fmt.Sprintf("environment: packages of %s; their first installation can take minutes", archives[0].Name))
	o := submit.ArchiveOptions{Cache: m.Cache, Keyring: m.Environment.Keyring, Trust: m.Environment.Policy}
	return o.Config(archives, architecture, m.Progress), nil
}

// BuildError is the error of a build that failed.
type BuildError struct {
	Err error
	// End has the last lines of the log.
	End []string
}

// Error implements error.
func (e *BuildError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *BuildError) Unwrap() error { return e.Err }

// run builds once in slot, a place in the sandbox that no build has used yet. It creates
// dir for the built files, and writes the build log to dir + ".log". If the build fails,
// the error wraps a [*BuildError].
func (j *job) run(ctx context.Context, slot *sandbox.Slot, dir string) (_ backend.Report, err error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return backend.Report{}, err
	}
	file, err := os.Create(dir + logSuffix)
	if err != nil {
		return backend.Report{}, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	var tail []string
	lines := &lineWriter{line: func(line string) {
		tail = append(tail[max(0, len(tail)-(tailLines-1)):], line)
		if j.Log != nil {
			j.Log(line)
		} else {
			j.Progress.Activityf("%s", line)
		}
	}}
	report := backend.Run(ctx, j.backend(), j.work, slot, backend.Options{
		Log: io.MultiWriter(file, lines), LogLimit: maxLog, Keep: dir, NoVote: true, Roots: j.roots,
	})
	lines.flush()
	if report.Err == nil {
		return report, nil
	}
	err = j.advise(&BuildError{Err: fmt.Errorf("%s %s: %w", j.work.Source, j.work.Version, report.Err), End: tail}, report)
	if len(tail) > 0 {
		err = failure.Advise(err, "the whole log is in %s", file.Name())
	}
	return report, err
}

const (
	logSuffix = ".log"
	tailLines = 25      // final lines of a failed build's log that are shown
	maxLog    = 1 << 30 // maximum size of a stored log, in bytes
)

// advise returns err with advice for a developer, if there is any. It prefers its own
// advice to the remedy in report, which is written for the operator of a rebuilder.
func (j *job) advise(err error, report backend.Report) error {
	if advised := submit.AdviseFileName(err); advised != nil {
		return advised
	}
	remedy := report.Environment[attest.EnvironmentRemedy]
	switch cause := attest.Cause(report.Environment[attest.EnvironmentCause]); {
	case errors.Is(err, gomodules.ErrSettings):
		return failure.Advise(err, "fix or unset the variables GOPROXY and GOSUMDB")
	case errors.Is(err, lockfile.ErrMirror):
		return failure.Advise(err, "fix or unset the variable %s", mirrorVariables)
	case report.Outcome == attest.FetchFailed:
		return failure.New(failure.Unavailable, err)
	// j.roots is nil if the build has no environment, and uses the tools of this machine.
	case cause == attest.CauseDependencies && j.roots == nil:
		return failure.Advise(err, "install what the end of the log names, or pass --debian trixie in place of --no-environment")
	case cause == attest.CauseDisk:
		return failure.Advise(err, "free space in %s, or choose another directory with --cache", j.dir)
	// Fall back to the remedy, unless it is empty or the error already contains it.
	case report.Outcome == attest.BuildFailed && !strings.Contains(err.Error(), remedy):
		return failure.Advise(err, "%s", remedy)
	}
	return err
}

// backend returns the rebuilder's back-end for the job, set up to read uploaded sources
// from local files.
func (j *job) backend() backend.Backend {
	fetcher := backend.Fetcher{Open: func(ctx context.Context, s attest.Source) (io.ReadCloser, error) {
		return j.files.open(ctx, buildenv.File{SHA256: s.SHA256, Size: s.Size})
	}}
	if j.DebianSource != "" {
		return backend.Debian(fetcher)
	}
	defaults := backend.DefaultSettings().Golang
	sumDB := j.GoSumDB
	// GOSUMDB=off is ignored. Users set it to hide their private modules, but only the Go
	// toolchain is looked up here.
	if sumDB == "" || sumDB == "off" {
		sumDB = defaults.SumDB
	}
	return backend.Git(backend.GitConfig{
		Fetcher: fetcher,
		Mirrors: j.Mirrors,
		Go: backend.GoDownloads{
			Proxy: cmp.Or(j.GoProxy, defaults.Proxy), SumDB: sumDB, Dir: filepath.Join(j.dir, goDir),
			Downloading: func(module string) { j.Progress.Activityf("downloading %s", module) },
		},
	})
}
