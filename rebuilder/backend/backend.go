package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// Backend is one way to build. Implementations hold configuration only and may be used by several slots at once.
type Backend interface {
	// Name is what recipes call the back-end.
	Name() string
	// Check refuses a recipe that Fetch or Build would not understand. It looks at nothing but the job.
	Check(Job) error
	// Fetch brings every input into site.In, checked by digest, and lists it. It may use the network and must not run
	// code of the source.
	Fetch(context.Context, Job, *Site) (Inputs, error)
	// Build runs the source in site's slot, without a network unless the operator configured one, and leaves the
	// artifacts, regular files and nothing else, in site.Out. It returns the sandbox's result whenever a command ran.
	Build(context.Context, Job, *Site, io.Writer) (sandbox.Result, error)
	// Toolchain names the programs that decide what comes out, for the statement's environment.
	Toolchain(context.Context, Job) (map[string]string, error)
}

// Job is what a release asks an agent to build.
type Job struct {
	Source       string
	Version      string
	Architecture string
	Recipe       attest.Recipe
	// Archives are those that the release's policy lets a build environment be made from. Its packages are kept for
	// KeepPackages after the build.
	Archives     []policy.Archive
	KeepPackages time.Duration
	// Opened is when the release was opened. A source file that an archive has removed since then is downloaded from its
	// snapshots of that time. It may be zero.
	Opened time.Time
	// One of TagKeys must have signed a Git tag. If TagKeys is empty, the publisher chooses the commit.
	TagKeys []policy.TagKey
	// CheckFileName refuses the name of an output, as [policy.Suite.CheckFileName] does. It may be nil.
	CheckFileName func(source, file string) error
}

// JobOf returns the job of a verified release request.
func JobOf(r attest.Request) Job {
	return Job{Source: r.Source, Version: r.Version, Architecture: r.Architecture, Recipe: r.Recipe}
}

// Options are the agent's wishes for one run.
type Options struct {
	// Log receives the beginning of the build log, at most LogLimit bytes. Zero is sandbox.DefaultLogLimit.
	Log      io.Writer
	LogLimit int64
	// Keep is a directory that receives a copy of every artifact, KeepEvidence one for every piece of evidence; they must
	// exist and be empty. They are two, for a build may give any name to either. Copies are written while they are
	// hashed, so they are what the digests say. Empty keeps none.
	Keep, KeepEvidence string
	// NoVote says that the report is only for people. The artifacts then keep the names that the build gave them, and
	// lists of checksums are checked only since version 2 of the rules for Git tags (docs/spec/git-backend.md).
	NoVote bool
	// Timeout bounds the build command; zero is sandbox.DefaultTimeout.
	Timeout time.Duration
	// Roots makes build environments; without it a recipe that has one is not built.
	Roots *roots.Store
}

// Report is how a job ended, all that a rebuild statement needs except the release and the keys.
type Report struct {
	Outcome attest.Outcome
	// Err is why the outcome is not built.
	Err error
	// Artifacts and States are set when the outcome is built, sorted by name. They include derived values.
	Artifacts attest.Artifacts
	States    []attest.State
	// Evidence are files that explain the build and are not agreed on, such as a .buildinfo.
	Evidence    attest.Artifacts
	Inputs      Inputs
	Environment map[string]string
	Isolation   attest.Isolation
	// Log is the digest of the kept log, zero if no command ran.
	Log          attest.Digest
	LogTruncated bool
	Started      time.Time
	Finished     time.Time
}

// Run takes a job through all steps in a fresh slot. It always gives a report: the agent signs every outcome.
func Run(ctx context.Context, b Backend, job Job, slot *sandbox.Slot, o Options) Report {
	report := Report{Started: time.Now(), Isolation: slot.Level()}
	report.Err = report.run(ctx, b, job, slot, o)
	if report.Err != nil && ctx.Err() != nil {
		// Whatever failed then, it failed because the agent cut it off.
		report.Err = fmt.Errorf("build aborted: %w", context.Cause(ctx))
	}
	report.Outcome = attest.Built
	if report.Err != nil {
		report = report.Explain(report.Err)
		if job.Recipe.Backend == attest.GitBackend || !errors.Is(report.Err, errExitStatus) {
			report.stateReason()
		}
	}
	report.Finished = time.Now()
	return report
}

func (r *Report) run(ctx context.Context, b Backend, job Job, slot *sandbox.Slot, o Options) error {
	if o.Log == nil {
		o.Log = io.Discard
	}
	recipe := job.Recipe
	job.Recipe = derive.Strip(recipe)
	env, err := environment(ctx, b, job)
	r.Environment = env
	if err != nil {
		return fmt.Errorf("describing the environment: %w", err)
	}
	if err := recipe.Check(); err != nil {
		return &Failure{Outcome: attest.BuildFailed, Err: err}
	}
	rules, err := derive.Asked(recipe)
	if err != nil {
		return refuse("%w", err)
	}
	if err := b.Check(job); err != nil {
		return err
	}
	site, err := newSite(slot)
	if err != nil {
		return err
	}
	defer site.close()
	site.Timeout, site.LogLimit = o.Timeout, o.LogLimit
	if r.Inputs, err = b.Fetch(ctx, job, site); err != nil {
		return fmt.Errorf("downloading inputs: %w", err)
	}
	if err := site.openInputs(); err != nil {
		return fmt.Errorf("making inputs readable for the build: %w", err)
	}
	if hasRoot(job.Recipe) {
		tools, leave, err := site.enter(ctx, job, o.Roots, o.Log)
		if err != nil {
			return fmt.Errorf("installing the build environment: %w", err)
		}
		defer leave()
		for name, version := range tools {
			r.Environment[name] = printable(version)
		}
	}
	tail := &tailBuffer{}
	result, err := b.Build(ctx, job, site, io.MultiWriter(o.Log, tail))
	if !result.Finished.IsZero() {
		r.Log, r.LogTruncated = result.LogDigest, result.LogTruncated
		site.describe(r.Environment, result)
	}
	if err != nil {
		return fmt.Errorf("building: %w", err)
	}
	if err := checkExit(result, tail); err != nil {
		return err
	}
	return r.collect(ctx, job, site, rules, o)
}

// collect checks what a build has left, and adds it to the report.
func (r *Report) collect(ctx context.Context, job Job, site *Site, rules derive.Rules, o Options) (err error) {
	if r.Artifacts, r.States, err = collectRequested(ctx, job, site.Out, o.Keep); err != nil {
		return fmt.Errorf("collecting outputs: %w", err)
	}
	if err := checkLists(ctx, job, r.Artifacts, site.Out, o.NoVote); err != nil {
		return err
	}
	if err := r.addDerived(ctx, rules, site.Out); err != nil {
		return err
	}
	if err := r.addChecksums(ctx, job, site, o.Keep); err != nil {
		return err
	}
	if !o.NoVote {
		if err := r.qualifyNames(job, o.Keep); err != nil {
			return err
		}
	}
	r.Evidence, err = collectEvidence(site.Evidence, o.KeepEvidence)
	return err
}

// lacksNetwork is how programs say that they cannot reach another machine.
var lacksNetwork = regexp.MustCompile(`(?i)could not resolve host|temporary failure (in name resolution|resolving)|network is unreachable|name or service not known|` +
	`unable to resolve host|couldn't resolve host|bad address '|EAI_AGAIN|` + // wget, cargo, BusyBox, npm
	`curl: \(7\) |unable to access '\S+': failed to connect|\.\.\. failed: connection refused|` + // curl, git, wget
	`failed to establish a new connection|no matching distribution found|` + // pip
	`dial (tcp|udp)\b|module lookup disabled|reading file://\S*/` + regexp.QuoteMeta(goProxy)) // go

// failed reports whether a command ended by itself, and without success.
func failed(result sandbox.Result) bool { return result.ExitCode != 0 && !result.TimedOut }

// errExitStatus marks a failure about which the agent knows no more than the build has printed.
var errExitStatus = errors.New("build command ended with status")

// checkExit says what the end of the build command means if the machine had no part in it.
func checkExit(result sandbox.Result, tail *tailBuffer) error {
	switch {
	case result.TimedOut:
		return failure(attest.TimedOut, "build timed out after %v", result.Finished.Sub(result.Started).Round(time.Second))
	case result.ExitCode != 0 && lacksNetwork.Match(tail.kept):
		return failure(attest.BuildFailed, "build command ended with status %d after it had tried to use the network, which builds do not have: "+
			"the source must contain all that it needs", result.ExitCode)
	case result.ExitCode != 0:
		return failure(attest.BuildFailed, "%w %d; see the build log", errExitStatus, result.ExitCode)
	}
	return nil
}
