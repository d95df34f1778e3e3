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

// Backend is one way to build a recipe, the publisher's description of a build. [Run] calls
// its methods for the agent, which is the rebuilder's process, and passes them a [Site]:
// the job's sandbox and directories. Implementations must hold only configuration, and be
// safe for concurrent builds.
type Backend interface {
	// Name returns the name by which recipes select the back-end.
	Name() string
	// Check returns an error for a recipe that Fetch or Build would not understand. It must
	// depend only on the job.
	Check(Job) error
	// Fetch downloads the build's inputs into site.In, verifies them by digest, and returns
	// their list. It may use the network, and must not run code of the source.
	Fetch(context.Context, Job, *Site) (Inputs, error)
	// Build runs the build in the site's sandbox, without a network unless the operator
	// configured one, and writes its log to the writer. It leaves the artifacts in
	// site.Out, which must contain only regular files. If a command ran, Build returns the
	// sandbox's result even with an error.
	Build(context.Context, Job, *Site, io.Writer) (sandbox.Result, error)
	// Toolchain returns the versions of the programs that determine the output, by name,
	// for the statement's environment.
	Toolchain(context.Context, Job) (map[string]string, error)
}

// Job describes what an agent must build for a release.
type Job struct {
	Source       string
	Version      string
	Architecture string
	Recipe       attest.Recipe
	// Archives are the distribution repositories from which the release's policy allows a
	// build environment to be installed. The environment's downloaded packages are cached
	// for KeepPackages after their last use.
	Archives     []policy.Archive
	KeepPackages time.Duration
	// Opened is when the release was opened. A source file that an archive has removed since then is downloaded from its
	// snapshots of that time. It may be zero.
	Opened time.Time
	// TagKeys are the maintainers' keys, one of which must have signed a Git tag. If it is
	// empty, the publisher chooses the commit.
	TagKeys []policy.TagKey
	// CheckFileName refuses the name of an output, as [policy.Suite.CheckFileName] does. It may be nil.
	CheckFileName func(source, file string) error
}

// JobOf returns the job of a verified release request.
func JobOf(r attest.Request) Job {
	return Job{Source: r.Source, Version: r.Version, Architecture: r.Architecture, Recipe: r.Recipe}
}

// Options configures one call to [Run].
type Options struct {
	// Log receives the build log, and may be nil. LogLimit is the most bytes that it gets
	// of the build command's output; zero means sandbox.DefaultLogLimit.
	Log      io.Writer
	LogLimit int64
	// Keep is a directory that receives a copy of every artifact except derived values, and
	// KeepEvidence a directory for the evidence files. Each must exist and be empty, or be
	// "" to keep no copies. They are separate because an artifact and an evidence file may
	// have the same name. Copies are written while the files are hashed, so they match the
	// digests.
	Keep, KeepEvidence string
	// NoVote is set if the report will not become a vote, as in a local build. The
	// artifacts then keep the names that the build gave them. Lists of checksums among them
	// are verified only for Git recipes (docs/spec/git-backend.md).
	NoVote bool
	// Timeout bounds the build command; zero is sandbox.DefaultTimeout.
	Timeout time.Duration
	// Roots creates build environments. If it is nil, a recipe that needs one is not built.
	Roots *roots.Store
}

// Report is the result of a job. It has everything that a rebuild statement needs, except
// the release and the keys.
type Report struct {
	Outcome attest.Outcome
	// Err is the reason if Outcome is not [attest.Built].
	Err error
	// Artifacts is set if Outcome is [attest.Built], and is sorted by name. It includes
	// derived values, which the rebuilder computes from a built file, such as its
	// Authenticode digest. States has the SHA-512 state of each artifact, in the same
	// order.
	Artifacts attest.Artifacts
	States    []attest.State
	// Evidence lists files that document the build, such as a .buildinfo. Rebuilders need
	// not agree on them.
	Evidence    attest.Artifacts
	Inputs      Inputs
	Environment map[string]string
	Isolation   attest.Isolation
	// Log is the digest of the kept log, or zero if the build command did not run.
	Log          attest.Digest
	LogTruncated bool
	Started      time.Time
	Finished     time.Time
}

// Run builds job with b in slot, a sandbox that must be fresh. It checks the recipe,
// fetches the inputs, builds, and collects the outputs. Failures are described in the
// report instead of being returned as errors, because the agent signs a statement about
// them too.
func Run(ctx context.Context, b Backend, job Job, slot *sandbox.Slot, o Options) Report {
	report := Report{Started: time.Now(), Isolation: slot.Level()}
	report.Err = report.run(ctx, b, job, slot, o)
	if report.Err != nil && ctx.Err() != nil {
		// Any failure after the cancellation is attributed to the cancellation.
		report.Err = fmt.Errorf("build aborted: %w", context.Cause(ctx))
	}
	report.Outcome = attest.Built
	if report.Err != nil {
		report = report.Explain(report.Err)
		// If the source is at fault, put the error's text into the statement. An error
		// that has only the exit status is included only for Git recipes. For the other
		// back-ends, the build log must explain it.
		if job.Recipe.Backend == attest.GitBackend || !errors.Is(report.Err, errExitStatus) {
			report.addSourceReason()
		}
	}
	report.Finished = time.Now()
	return report
}

// run performs the steps of [Run], and fills in r as it goes. After an error, r still has
// the results of the earlier steps, such as the environment and the inputs.
func (r *Report) run(ctx context.Context, b Backend, job Job, slot *sandbox.Slot, o Options) error {
	if o.Log == nil {
		o.Log = io.Discard
	}
	recipe := job.Recipe
	// Back-ends do not know the parameters for derived values, and would refuse them.
	job.Recipe = derive.Strip(recipe)
	env, err := environment(ctx, b, job)
	r.Environment = env
	if err != nil {
		return fmt.Errorf("describing the environment: %w", err)
	}
	if err := recipe.Check(); err != nil {
		return &Failure{Outcome: attest.BuildFailed, Err: err}
	}
	derivations, err := derive.Asked(recipe)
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
	// If the recipe pins a list of packages or an image, build in that environment instead
	// of the host's system.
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
	// If the command ran, record its log even if the build failed.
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
	return r.collect(ctx, job, site, derivations, o)
}

// collect checks and hashes the build's outputs and evidence, and adds them to the report
// with derived values and lists of checksums.
func (r *Report) collect(ctx context.Context, job Job, site *Site, derivations derive.Rules, o Options) (err error) {
	if r.Artifacts, r.States, err = collectRequested(ctx, job, site.Out, o.Keep); err != nil {
		return fmt.Errorf("collecting outputs: %w", err)
	}
	if err := checkLists(ctx, job, r.Artifacts, site.Out, o.NoVote); err != nil {
		return err
	}
	if err := r.addDerived(ctx, derivations, site.Out); err != nil {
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

// lacksNetwork matches the messages that programs print when they cannot reach the network.
var lacksNetwork = regexp.MustCompile(`(?i)could not resolve host|temporary failure (in name resolution|resolving)|network is unreachable|name or service not known|` +
	`unable to resolve host|couldn't resolve host|bad address '|EAI_AGAIN|` + // wget, cargo, BusyBox, npm
	`curl: \(7\) |unable to access '\S+': failed to connect|\.\.\. failed: connection refused|` + // curl, git, wget
	`failed to establish a new connection|no matching distribution found|` + // pip
	`dial (tcp|udp)\b|module lookup disabled|reading file://\S*/` + regexp.QuoteMeta(goProxy)) // go

// failed reports whether a command ended with a nonzero status, other than by a timeout.
func failed(result sandbox.Result) bool { return result.ExitCode != 0 && !result.TimedOut }

// errExitStatus marks a failure about which the agent knows no more than the build has printed.
var errExitStatus = errors.New("build command ended with status")

// checkExit returns the failure for a build command that timed out or ended with a nonzero
// status. It assumes that the machine was not at fault. tail is the end of the build log.
func checkExit(result sandbox.Result, tail *tailBuffer) error {
	switch {
	case result.TimedOut:
		return failuref(attest.TimedOut, "build timed out after %v", result.Finished.Sub(result.Started).Round(time.Second))
	case result.ExitCode != 0 && lacksNetwork.Match(tail.kept):
		return failuref(attest.BuildFailed, "build command ended with status %d after it had tried to use the network, which builds do not have: "+
			"the source must contain all that it needs", result.ExitCode)
	case result.ExitCode != 0:
		return failuref(attest.BuildFailed, "%w %d; see the build log", errExitStatus, result.ExitCode)
	}
	return nil
}
