package backend

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/words"
)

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
