package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/words"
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

// parameter describes the values that a back-end accepts for one recipe parameter.
type parameter struct {
	pattern  *regexp.Regexp
	required bool
}

// fullMatch compiles expr so that it must match the whole value.
func fullMatch(expr string) *regexp.Regexp { return regexp.MustCompile(`\A(?:` + expr + `)\z`) }

// checkParameters returns an error if a parameter is unknown, does not match its pattern,
// or is required and missing. Ignoring a misspelled parameter could make rebuilders build
// one recipe differently.
func checkParameters(given map[string]string, known map[string]parameter) error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		p, ok := known[name]
		if !ok {
			return refuse("unknown parameter %q", name)
		}
		if !p.pattern.MatchString(given[name]) {
			return refuse("parameter %q has the value %q, which does not match %s", name, given[name], p.pattern)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if _, ok := given[name]; !ok && known[name].required {
			return refuse("parameter %q is missing", name)
		}
	}
	return nil
}

// Failure is an error that carries the outcome of a build, which the rebuilder reports in a
// signed statement. Any other error counts as [attest.InfraError], a fault of the machine.
// So does a Failure that wraps a kernel error for an exhausted resource or a failing disk.
type Failure struct {
	Outcome attest.Outcome
	Err     error
}

// Error implements error.
func (f *Failure) Error() string { return f.Err.Error() }

// Unwrap implements errors.Unwrap.
func (f *Failure) Unwrap() error { return f.Err }

// explained is an error with entries that explain it. They are added to the statement's
// environment, a public map of strings that otherwise describes the machine. The keys are
// constants of package attest, and include [attest.EnvironmentCause].
type explained struct {
	error
	environment map[string]string
}

// Unwrap implements errors.Unwrap.
func (e *explained) Unwrap() error { return e.error }

// failuref returns a [Failure] with the given outcome and a formatted message.
func failuref(outcome attest.Outcome, format string, args ...any) error {
	return &Failure{Outcome: outcome, Err: fmt.Errorf(format, args...)}
}

// refuse returns the [Failure] for a recipe that no rebuilder can build. Its outcome is
// [attest.BuildFailed].
func refuse(format string, args ...any) error {
	return failuref(attest.BuildFailed, "recipe: %w", fmt.Errorf(format, args...))
}

// Fault returns a [Failure] for a fault of this machine, with the outcome
// [attest.InfraError]. remedy tells the operator how to fix it.
func Fault(cause attest.Cause, remedy string, err error) error {
	return &Failure{Outcome: attest.InfraError, Err: &explained{err, because(cause, remedy)}}
}

// because returns the environment entries for a cause and its remedy.
func because(cause attest.Cause, remedy string) map[string]string {
	return map[string]string{attest.EnvironmentCause: string(cause), attest.EnvironmentRemedy: remedy}
}

// shortages lists the kernel errors for exhausted resources and failing disks. An error
// that wraps one counts as a fault of the machine, whatever outcome it carries.
var shortages = []struct {
	err    error
	cause  attest.Cause
	remedy string
}{
	{unix.ENOSPC, attest.CauseDisk, "free space or inodes on the disks of the rebuilder's spool and work_dir"},
	{unix.EDQUOT, attest.CauseDisk, "raise the disk quota of the rebuilder's user"},
	{unix.ENOMEM, attest.CauseMemory, "give the rebuilder more memory"},
	{unix.EAGAIN, attest.CauseOther, "let the rebuilder start more processes (TasksMax)"},
	{unix.EMFILE, attest.CauseOther, "let the rebuilder open more files (LimitNOFILE)"},
	{unix.ENFILE, attest.CauseOther, "let the machine open more files (fs.file-max)"},
	{unix.EIO, attest.CauseOther, "check the machine's disks: the kernel reports errors"},
	{unix.EROFS, attest.CauseOther, "check the machine's disks: one became read-only"},
}

// OutcomeOf returns the outcome for an error of a back-end or of another step of [Run]. For
// nil, it returns [attest.Built].
func OutcomeOf(err error) attest.Outcome {
	outcome, _ := classify(err)
	return outcome
}

// classify returns the outcome for err, and the environment entries that explain it.
func classify(err error) (attest.Outcome, map[string]string) {
	if err == nil {
		return attest.Built, nil
	}
	for _, s := range shortages {
		if errors.Is(err, s.err) {
			return attest.InfraError, because(s.cause, s.remedy)
		}
	}
	var f *Failure
	if !errors.As(err, &f) {
		return attest.InfraError, because(attest.CauseOther, "see the rebuilder's log for this release")
	}
	var e *explained
	if errors.As(f.Err, &e) {
		return f.Outcome, e.environment
	}
	switch f.Outcome {
	case attest.BuildFailed:
		return f.Outcome, map[string]string{attest.EnvironmentCause: string(attest.CauseSource)}
	case attest.FetchFailed:
		return f.Outcome, failedDownload(f.Err, "no mirror has this file any more, so withdraw the release and request it with a new build environment, or name a snapshot service in the policy")
	case attest.TimedOut:
		return f.Outcome, because(attest.CauseTime, "give builds more time or a faster machine")
	default:
		return f.Outcome, because(attest.CauseOther, "see the rebuilder's log for this release")
	}
}

// failedDownload returns the environment entries for a failed download. They name the file
// and the servers' responses, as far as err records them. ifMissing is the remedy if all
// servers report that they do not have the file.
func failedDownload(err error, ifMissing string) map[string]string {
	summary, ok := fetch.Summarize(err)
	remedy := "let this rebuilder reach the mirrors, whose responses are in its log"
	switch {
	case fetch.All(err, fetch.ErrNotFound):
		remedy = ifMissing
	case summary.Reached:
		remedy = "the server answers but does not send the right file, so ask its operator, or withdraw the release and submit it with another URL"
	}
	why := because(attest.CauseDownload, remedy)
	if ok {
		why[attest.EnvironmentFound] = summary.Text
	}
	return why
}

// Explain returns a copy of r that reports the failure err. It sets the outcome, adds the
// explanation to the environment, and removes the artifacts.
func (r Report) Explain(err error) Report {
	r.Err = err
	r.Artifacts = nil
	r.States = nil
	outcome, why := classify(err)
	r.Outcome = outcome
	environment := maps.Clone(r.Environment)
	if environment == nil {
		environment = map[string]string{}
	}
	for name, value := range why {
		environment[name] = printable(words.HideSecrets(value))
	}
	r.Environment = environment
	return r
}

// addSourceReason copies the message of r's [Failure] into the statement's environment if
// the cause is [attest.CauseSource], because the build itself may have printed nothing
// about it. The text after the first "; " becomes the remedy.
func (r *Report) addSourceReason() {
	f, ok := errors.AsType[*Failure](r.Err)
	if !ok || r.Environment[attest.EnvironmentCause] != string(attest.CauseSource) {
		return
	}
	reason, remedy, _ := strings.Cut(strings.TrimPrefix(words.HideSecrets(f.Error()), "recipe: "), "; ")
	r.Environment[attest.EnvironmentFound] = printable(reason)
	if remedy != "" {
		r.Environment[attest.EnvironmentRemedy] = printable(remedy)
	}
}
