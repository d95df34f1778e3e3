package attest

// EnvironmentList is the name in [Rebuild].Environment of the digest of the build environment
// that the recipe pins, if it pins one.
const EnvironmentList = "environment"

// Names in [Rebuild].Environment that say why a build gave no artifacts. All of them
// are optional.
const (
	// EnvironmentCause holds one of the causes below.
	EnvironmentCause = "cause"
	// EnvironmentRequested and EnvironmentFound hold two values that should be equal: one
	// from the request, one from the source or the built file.
	EnvironmentRequested = "requested"
	EnvironmentFound     = "found"
	// EnvironmentRemedy says what the agent's operator has to do, in a sentence.
	EnvironmentRemedy = "remedy"
	// EnvironmentAgain is when the agent will build the release again, in the text form
	// of a [Time]. Without it the agent has given up.
	EnvironmentAgain = "again"
)

// Cause is why a build gave no artifacts, for programs.
type Cause string

// The causes. The first three are faults of the source or the request, and so occur on
// every machine. The others are faults of one machine.
const (
	CauseSource        Cause = "source"        // the source does not build
	CauseContradiction Cause = "contradiction" // name, version or architecture differ from the request
	CauseLookalike     Cause = "lookalike"     // a client would take a built file for an index or a Git object

	CauseDependencies  Cause = "missing-dependencies" // something to build with is not installed
	CauseConfiguration Cause = "configuration"        // the agent is not set up for this recipe
	CauseDisk          Cause = "disk-full"
	CauseMemory        Cause = "out-of-memory"
	CauseKilled        Cause = "killed" // by somebody outside the build
	CauseDownload      Cause = "download"
	CauseTime          Cause = "time-out"
	CauseRestart       Cause = "restart" // the agent was stopped or crashed during the build
	CauseOther         Cause = "other"
)

// Cause returns why the build gave no artifacts, or "" if the statement does not say.
func (r Rebuild) Cause() Cause { return Cause(r.Environment[EnvironmentCause]) }

// Again returns when the agent will build the release again, or zero if it will not.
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
