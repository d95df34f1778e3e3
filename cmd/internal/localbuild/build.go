// Package localbuild builds a source from Git or a Debian source package twice on this machine, as
// the rebuilders would build it, and compares the results. It needs no server, policy or key.
//
// It is below cmd because only programs may connect the rebuilder with other parts.
package localbuild

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/internal/source/scaffold"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// Options say what to build, and how.
type Options struct {
	// Target is what to build. A checkout without a tag stands for its HEAD, which need not be tagged,
	// with the build file and its lock files as they are in the checkout.
	Target gitsource.Target
	// DebianSource is the path of a .dsc or a .buildinfo to build in place of Target, or empty.
	DebianSource string
	Debian       recipe.DebianOptions
	// Source and Version may be empty, as for submit.
	Source, Version string
	// Rules are the newest if zero. Earlier ones give the files of an earlier release.
	Rules       project.Rules
	Environment Environment
	// GoProxy and GoSumDB are GOPROXY and GOSUMDB. Empty values mean the rebuilders' defaults.
	GoProxy, GoSumDB string
	Mirrors          lockfile.Mirrors
	// Cache is the directory for all that is kept between runs. It is required.
	Cache string
	// Once leaves out the second build. All files are then treated as if both builds agreed.
	Once bool
	// Out is a directory for the files if both builds agree. It may be empty.
	Out string
	// Compare are files, patterns or directories to compare with the built files, if both builds agree.
	// If a file differs, nothing is written to Out, which may be where that file is.
	Compare []string

	// Step is called when a step begins. It is required.
	Step     func(text string)
	Progress publisher.Progress
	// Log receives what the builds print, line by line. It may be nil.
	Log func(line string)
}

// Result compares two builds.
type Result struct {
	// Once is set if there was only one build. Same then has its files, which may not be reproducible.
	Once bool
	// Same are the files that both builds made alike, and Different all others, sorted by name.
	Same      attest.Artifacts
	Different []Difference
	// Dir has the files and logs of both builds if any file is different, or a shipped file differs.
	Dir string
	// Provisional is set if no tag has what was built. A release may then have other files.
	Provisional bool
	// Findings say what may be wrong with the files, if both builds agree.
	Findings []scaffold.Finding
	// Systems says where the programs of a Git release run, if both builds agree.
	Systems Systems
	// Shipped are the files of Options.Compare, if both builds agree.
	Shipped []Shipped
}

// Run builds twice, unless Options.Once is set. That the files differ is a result and no error. The error
// of a build that failed is a [*BuildError]. Runs that share a cache wait for one another.
func Run(ctx context.Context, o Options) (_ *Result, err error) {
	defer o.Progress.Idle()
	if err := cmp.Or(o.Rules, project.NewestRules).Check(); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	if err := o.checkSourceOptions(); err != nil {
		return nil, err
	}
	if err := checkOut(o.Out); err != nil {
		return nil, err
	}
	shipped, err := hashShipped(o.Compare)
	if err != nil {
		return nil, err
	}
	o.Environment = o.Environment.withKeyringDefault(o.Target)
	m, err := openMachine(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	src, err := openSource(ctx, o, m.scratch)
	if err != nil {
		return nil, err
	}
	result, err := m.buildAndInspect(ctx, src, shipped)
	// The version is in a file of the project, or only in what it builds.
	if c, ok := errors.AsType[*packaging.Contradiction](err); ok && c.What == "version" && src.guessedVersion {
		o.Step("HEAD has no tag, so the project's version " + c.Found + " is used")
		if err := src.setVersion(ctx, c.Found); err != nil {
			return nil, err
		}
		result, err = m.buildAndInspect(ctx, src, shipped)
	}
	if ctx.Err() != nil {
		return nil, failure.Newf(failure.Interrupted, "interrupted")
	}
	if err == nil && src.guessedVersion && src.target.Tag == "v"+noVersion {
		o.Progress.Warnf("HEAD has no tag, so the files have the version %s; tag it, or pass --version", noVersion)
	}
	return result, err
}

func (m *machine) buildAndInspect(ctx context.Context, src *source, shipped []Shipped) (r *Result, err error) {
	b, err := m.prepareJob(ctx, src)
	if err != nil {
		return nil, err
	}
	dir, err := m.newResultsDir()
	if err != nil {
		return nil, err
	}
	defer func() {
		if ctx.Err() != nil || err == nil && r.Dir == "" { // nothing to look at
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	r = &Result{Provisional: src.copy != nil, Once: m.Once}
	firstDir := filepath.Join(dir, "first")
	var first backend.Report
	if m.Once {
		first, err = b.buildOnce(ctx, r, firstDir)
	} else {
		first, err = b.buildTwice(ctx, r, firstDir, dir)
	}
	if err != nil {
		return nil, err
	}
	if len(r.Different) > 0 {
		r.Dir = dir
		return r, nil
	}
	m.warnOfNames(r.Same, b.work)
	if r.Findings, err = b.inspectLog(firstDir + logSuffix); err != nil {
		return nil, err
	}
	if b.plan != nil {
		r.Findings = append(r.Findings, b.inspect(src, r.Same, firstDir, first.Finished)...)
		r.Systems = b.findSystems(r.Same, firstDir)
	}
	r.Shipped = b.compareShipped(ctx, shipped, r.Same, firstDir, dir)
	if r.ShippedDiffer() > 0 {
		r.Dir = dir
		return r, nil
	}
	return r, m.export(r.Same, firstDir)
}

// buildOnce builds into dir, and adds the files to r.
func (j *job) buildOnce(ctx context.Context, r *Result, dir string) (backend.Report, error) {
	j.Progress.Activityf("building")
	defer j.Progress.Idle()
	report, err := j.runInNewSlot(ctx, dir)
	if err != nil {
		return report, err
	}
	r.Same = report.Artifacts
	return report, j.checkPublishable(report.Artifacts, dir)
}

// buildTwice builds into firstDir and into another directory below dir, and adds the comparison to r.
// It returns the report of the first build.
func (j *job) buildTwice(ctx context.Context, r *Result, firstDir, dir string) (backend.Report, error) {
	j.Step("first build")
	first, varied, err := j.runFirst(ctx, firstDir)
	if err != nil {
		return first, err
	}
	if err := j.checkPublishable(first.Artifacts, firstDir); err != nil {
		return first, err
	}
	j.Step("second build")
	secondDir := filepath.Join(dir, "second")
	second, err := j.runSecond(ctx, varied, first, secondDir)
	if err != nil {
		return first, err
	}
	r.Same, r.Different = partitionArtifacts(first.Artifacts, second.Artifacts)
	if len(r.Different) > 0 {
		j.addDiffoscopeReports(ctx, r.Different, firstDir, secondDir)
		listMembers(ctx, r.Different, firstDir, secondDir, dir)
		j.adviseNormalize(r.Different)
	}
	return first, nil
}
