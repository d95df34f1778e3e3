package attest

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
