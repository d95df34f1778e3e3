package attest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/canonical"
)

// Outcome is how a build ended. A [Rebuild] with the outcome Built is a vote. With any other outcome, it is a
// report.
type Outcome string

// The outcomes.
const (
	Built       Outcome = "built"
	BuildFailed Outcome = "build-failed"
	FetchFailed Outcome = "fetch-failed"
	TimedOut    Outcome = "timed-out"
	InfraError  Outcome = "infra-error"
)

// Outcomes lists all outcomes.
func Outcomes() []Outcome { return []Outcome{Built, BuildFailed, FetchFailed, TimedOut, InfraError} }

// Isolation says how a build was separated from its agent and the agent's keys. The agent
// tests this before it builds. Only an insecure policy counts votes with [IsolationNone].
type Isolation string

// The isolation levels, from the weakest to the strongest.
const (
	IsolationNone   Isolation = "none"   // insecure: the build could read the agent's keys
	IsolationUID    Isolation = "uid"    // own user id, own process tree
	IsolationUserns Isolation = "userns" // own user, mount, process and network namespaces
	IsolationBwrap  Isolation = "bwrap"  // bubblewrap: own namespaces, read-only system, own user id when the agent is root
)

var isolationOrder = []Isolation{IsolationNone, IsolationUID, IsolationUserns, IsolationBwrap}

// AtLeast reports whether i is as strong as least, or stronger. It returns false if either level is unknown.
func (i Isolation) AtLeast(least Isolation) bool {
	rank := slices.Index(isolationOrder, i)
	required := slices.Index(isolationOrder, least)
	return required >= 0 && rank >= required
}

// Valid reports whether i is one of the known levels.
func (i Isolation) Valid() bool { return slices.Contains(isolationOrder, i) }

// Rebuild is a rebuilder's result for one release: SLSA Provenance v1 with the build type
// [RebuildBuildType]. If Outcome is Built, the statement is a vote for the artifact set.
// Otherwise it is a report about the source.
type Rebuild struct {
	Release   Digest
	Rebuilder string
	Outcome   Outcome
	// Set is the digest of the artifact set if Outcome is Built, else zero.
	Set Digest
	// Source is [Recipe.SourceDigest] if Outcome is not Built, else zero.
	Source    Digest
	Isolation Isolation
	// Environment describes toolchain, kernel and CPU. In a report it also says why there
	// are no artifacts, see [EnvironmentCause].
	Environment map[string]string
	// Inputs is the digest of the list of files that the agent built from, zero if it did
	// not get that far.
	Inputs Digest
	// Log is the digest of the build log, zero if no build was started.
	Log      Digest
	Started  Time
	Finished Time
}

// RebuildBuildType is the SLSA build type of rebuild statements (docs/spec/envelope-and-statements.md).
const RebuildBuildType = specBase + "rebuild/v1"

const (
	setSubject = "artifact-set"

	maxEnvironment      = 32
	maxEnvironmentValue = 256
)

// Check returns nil if the statement is well-formed, else an error that wraps [ErrMalformed].
func (r Rebuild) Check() error {
	if err := CheckName(r.Rebuilder); err != nil {
		return fmt.Errorf("rebuild: rebuilder: %w", err)
	}
	if !slices.Contains(Outcomes(), r.Outcome) {
		return fmt.Errorf("rebuild: %w", malformed("outcome %q", clip(string(r.Outcome))))
	}
	if r.Release.IsZero() {
		return fmt.Errorf("rebuild: %w", malformed("release missing"))
	}
	if !r.hasSubjectOfOutcome() {
		return fmt.Errorf("rebuild: %w", malformed("%s must name the artifact set, any other outcome the source", Built))
	}
	if !r.Isolation.Valid() {
		return fmt.Errorf("rebuild: %w", malformed("isolation %q", clip(string(r.Isolation))))
	}
	if len(r.Environment) > maxEnvironment {
		return fmt.Errorf("rebuild: %w", malformed("%d environment entries, at most %d allowed", len(r.Environment), maxEnvironment))
	}
	for k, v := range r.Environment {
		if err := checkText("environment name", k); err != nil {
			return fmt.Errorf("rebuild: %w", err)
		}
		if len(v) > maxEnvironmentValue || strings.ContainsFunc(v, func(c rune) bool { return c < ' ' || c > '~' }) {
			return fmt.Errorf("rebuild: %w", malformed("environment %q is longer than %d bytes or not printable ASCII", k, maxEnvironmentValue))
		}
	}
	if r.Started.IsZero() || r.Finished < r.Started {
		return fmt.Errorf("rebuild: %w", malformed("build from %v to %v", r.Started, r.Finished))
	}
	return nil
}

// hasSubjectOfOutcome reports whether a vote names only the artifact set, or a report only the source.
func (r Rebuild) hasSubjectOfOutcome() bool {
	if r.Outcome == Built {
		return !r.Set.IsZero() && r.Source.IsZero()
	}
	return r.Set.IsZero() && !r.Source.IsZero()
}

// Encode returns the statement in canonical JSON, which is the payload of its envelope. It fails if
// [Rebuild.Check] fails.
func (r Rebuild) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

// walk describes the statement's canonical JSON, field by field. Encoding and parsing both use this function,
// so they cannot disagree about the format.
func (r *Rebuild) walk(w *canonical.Walk) {
	w.Hex(beginStatement+`{"buildDefinition":{"buildType":"`+RebuildBuildType+`","externalParameters":{"release":`, r.Release[:])
	w.Words(`},"internalParameters":{"environment":`, &r.Environment)
	canonical.Word(w, `,"isolation":`, &r.Isolation)
	walkReference(w, `},"resolvedDependencies":`, &r.Inputs, "input-manifest")
	canonical.Word(w, `},"runDetails":{"builder":{"id":`, &r.Rebuilder)
	walkReference(w, `},"byproducts":`, &r.Log, "build-log")
	walkTime(w, `,"metadata":{"finishedOn":`, &r.Finished)
	walkTime(w, `,"startedOn":`, &r.Started)
	canonical.Word(w, `},"reprosign_outcome":`, &r.Outcome)
	name, subject := sourceSubject, &r.Source
	if r.Outcome == Built {
		name, subject = setSubject, &r.Set
	}
	w.Hex(`}},"predicateType":"`+RebuildType+oneSubject, subject[:])
	w.Text(`},"name":"`)
	w.Text(name)
	w.Text(`"}]}`)
}

// Seal signs the statement with the rebuilder's key.
func (r Rebuild) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("rebuild", r.Rebuilder, key, r.Encode)
}

// ParseRebuild parses a payload without verifying any signature. [OpenRebuild] does both.
func ParseRebuild(payload []byte) (Rebuild, error) {
	return parseStatement[Rebuild]("rebuild", payload)
}

// OpenRebuild verifies the signature with the key of the rebuilder that the
// statement names, and returns the statement.
func OpenRebuild(e *Envelope, rebuilders Keys) (Rebuild, error) {
	return openStatement("rebuild", e, ParseRebuild, rebuilderOf, rebuilders)
}

func rebuilderOf(r Rebuild) string { return r.Rebuilder }

// EnvironmentList is the key in [Rebuild].Environment that holds the digest of the list of
// packages in the build environment, if the recipe pins such a list.
const EnvironmentList = "environment"

// Optional keys in [Rebuild].Environment that explain why a build produced no artifacts.
const (
	// EnvironmentCause holds one of the causes below.
	EnvironmentCause = "cause"
	// EnvironmentRequested and EnvironmentFound hold two values that should be equal: one
	// from the request, one from the source or the built file.
	EnvironmentRequested = "requested"
	EnvironmentFound     = "found"
	// EnvironmentRemedy holds a sentence that tells the rebuilder's operator how to fix the
	// fault.
	EnvironmentRemedy = "remedy"
	// EnvironmentAgain holds the time at which the rebuilder will retry the build, in the
	// text form of a [Time]. It is absent if the rebuilder announces no retry.
	EnvironmentAgain = "again"
)

// Cause is a machine-readable reason why a build produced no artifacts.
type Cause string

// The causes. The first three blame the source or the request, so other rebuilders are
// expected to report them too. The others may be specific to one machine.
const (
	CauseSource        Cause = "source"        // the source does not build
	CauseContradiction Cause = "contradiction" // name, version or architecture differ from the request
	CauseLookalike     Cause = "lookalike"     // a client would mistake a built file for an index or a Git object

	CauseDependencies  Cause = "missing-dependencies" // a build dependency is not installed
	CauseConfiguration Cause = "configuration"        // the rebuilder is not configured for this recipe
	CauseDisk          Cause = "disk-full"
	CauseMemory        Cause = "out-of-memory"
	CauseKilled        Cause = "killed" // the build was killed from outside
	CauseDownload      Cause = "download"
	CauseTime          Cause = "time-out"
	CauseRestart       Cause = "restart" // the rebuilder was stopped or crashed during the build
	CauseOther         Cause = "other"
)

// Cause returns why the build produced no artifacts, or "" if r gives no cause.
func (r Rebuild) Cause() Cause { return Cause(r.Environment[EnvironmentCause]) }

// Again returns the time at which the rebuilder will retry the build, or zero if r
// announces no retry.
func (r Rebuild) Again() Time {
	text, given := r.Environment[EnvironmentAgain]
	if !given || r.Outcome == Built {
		return 0
	}
	var at Time
	if err := at.UnmarshalText([]byte(text)); err != nil {
		return 0
	}
	return at
}
