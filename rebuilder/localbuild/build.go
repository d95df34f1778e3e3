// Package localbuild builds a source from Git or a Debian source package twice on this
// machine, as the rebuilders would build it, and compares the results. It needs no server,
// policy or key.
//
// It is below cmd because only programs may combine the rebuilder with other components.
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

// Options configures [Run].
type Options struct {
	// Target is the Git source to build. If it names a checkout but no tag, Run builds
	// HEAD, which need not be tagged. It then takes the build file and its lock files from
	// the working tree.
	Target gitsource.Target
	// DebianSource is the path of a .dsc or a .buildinfo to build in place of Target, or empty.
	DebianSource string
	// Debian holds the options for building DebianSource.
	Debian recipe.DebianOptions
	// Source and Version override the name and version of a release from Git. If they are
	// empty, they are derived from the project and its tag.
	Source, Version string
	// Rules is the version of the build rules; zero means the newest. An earlier version
	// reproduces the files of an earlier release.
	Rules       project.Rules
	Environment Environment
	// GoProxy and GoSumDB are GOPROXY and GOSUMDB. Empty values mean the rebuilders' defaults.
	GoProxy, GoSumDB string
	Mirrors          lockfile.Mirrors
	// Cache is the directory for data that is kept between runs. It is required.
	Cache string
	// Once skips the second build. All files are then treated as if both builds agreed.
	Once bool
	// Out is the directory that receives the built files if both builds agree. If it is
	// empty, no files are written.
	Out string
	// Compare lists the "shipped" files: the maintainer's own release files, as paths,
	// patterns or directories. If both builds agree, they are compared with the built
	// files. If a file differs, nothing is written to Out, because that might overwrite the
	// compared file.
	Compare []string

	// Step is called when a step begins. It is required.
	Step     func(text string)
	Progress publisher.Progress
	// Log receives what the builds print, line by line. It may be nil.
	Log func(line string)
}

// Result is the outcome of [Run].
type Result struct {
	// Once is set if there was only one build. Same then has its files, which may not be reproducible.
	Once bool
	// Same holds the files that are identical in both builds, and Different all others,
	// sorted by name.
	Same      attest.Artifacts
	Different []Difference
	// Dir is the directory with the files and logs of the builds. It is set only if the
	// builds differ from each other, or from a file in Options.Compare.
	Dir string
	// Provisional is set if HEAD is untagged, or if uncommitted changes to the build file
	// or its lock files were used. A release may then have different files.
	Provisional bool
	// Findings lists possible problems with the files. It is set only if both builds agree.
	Findings []scaffold.Finding
	// Systems describes the systems on which the programs of a Git release run. It is set
	// only if both builds agree.
	Systems Systems
	// Shipped holds the results of comparing the files in Options.Compare. It is set only
	// if both builds agree.
	Shipped []Shipped
}

// Run builds the source twice, or once if Options.Once is set, and compares the results.
// Differing files are reported in the result, not as an error. If Run fails because a build
// failed, the error wraps a [*BuildError]. Runs that share a cache wait for one another.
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
	// Without a tag the version is a guess. If the built packages declare another version,
	// build again with that version.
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
	// No package declared a version either, so the files have the placeholder version.
	if err == nil && src.guessedVersion && src.target.Tag == "v"+noVersion {
		o.Progress.Warnf("HEAD has no tag, so the files have the version %s; tag it, or pass --version", noVersion)
	}
	return result, err
}

// buildAndInspect builds src and compares the builds. If they agree, it inspects the files
// and compares them with shipped, and if those agree too, it exports the files to Out.
//
// The files and logs of the builds stay in the cache if a comparison finds a difference or
// a step fails. They are removed otherwise, and also if ctx has ended.
func (m *machine) buildAndInspect(ctx context.Context, src *source, shipped []Shipped) (r *Result, err error) {
	prepared, err := m.prepareJob(ctx, src)
	if err != nil {
		return nil, err
	}
	dir, err := m.newResultsDir()
	if err != nil {
		return nil, err
	}
	defer func() {
		if ctx.Err() != nil || err == nil && r.Dir == "" { // there is nothing for the user to inspect
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	r = &Result{Provisional: src.copy != nil, Once: m.Once}
	firstDir := filepath.Join(dir, "first")
	var first backend.Report
	if m.Once {
		first, err = prepared.buildOnce(ctx, r, firstDir)
	} else {
		first, err = prepared.buildTwice(ctx, r, firstDir, dir)
	}
	if err != nil {
		return nil, err
	}
	if len(r.Different) > 0 {
		r.Dir = dir
		return r, nil
	}
	m.warnOfNames(r.Same, prepared.work)
	if r.Findings, err = prepared.inspectLog(firstDir + logSuffix); err != nil {
		return nil, err
	}
	// The remaining inspections are for Git sources. A Debian source has no plan.
	if prepared.plan != nil {
		r.Findings = append(r.Findings, prepared.inspect(src, r.Same, firstDir, first.Finished)...)
		r.Systems = prepared.findSystems(r.Same, firstDir)
	}
	r.Shipped = prepared.compareShipped(ctx, shipped, r.Same, firstDir, dir)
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
	first, secondSlot, err := j.runFirst(ctx, firstDir)
	if err != nil {
		return first, err
	}
	if err := j.checkPublishable(first.Artifacts, firstDir); err != nil {
		return first, err
	}
	j.Step("second build")
	secondDir := filepath.Join(dir, "second")
	second, err := j.runSecond(ctx, secondSlot, first, secondDir)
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
