package policy

import "github.com/reprosign/reprosign/attest"

// ReasonCode tells programs what a sentence about a release tells people, and no more. It has no
// part in a decision. Codes are stored and sent, so their values must not change.
type ReasonCode struct {
	Kind   ReasonKind `json:"kind"`            // empty if the sentence has no code
	Differ bool       `json:"differ,omitzero"` // some operators built other files

	// These describe the first report that the sentence names.
	Failure  attest.Outcome `json:"failure,omitzero"`
	Cause    attest.Cause   `json:"cause,omitzero"`
	Detail   string         `json:"detail,omitzero"`   // the cause, for people
	Download string         `json:"download,omitzero"` // "FILE: ANSWER", from the report

	// Abandoned says that the coordinator could not open the next attempt.
	Abandoned bool `json:"abandoned,omitzero"`

	// WithdrawnFile is the name that the build gave a file, if [ReasonFileBlocked] is due to that file's withdrawal.
	WithdrawnFile string `json:"withdrawnFile,omitzero"`
	// Unclaimed says that [ReasonSuiteRefuses] is due to built files that the publisher's claim lacks.
	Unclaimed bool `json:"unclaimed,omitzero"`
}

// ReasonKind is the main reason for the state of a release.
type ReasonKind string

// The kinds of reasons. Only a coordinator gives the last four.
const (
	ReasonOther            ReasonKind = "other"
	ReasonEnoughAgree      ReasonKind = "enough-agree"
	ReasonPublishedDiffers ReasonKind = "published-differs" // from a public claim
	ReasonClaimDiffers     ReasonKind = "claim-differs"
	ReasonNotAdmitted      ReasonKind = "not-admitted"
	ReasonOutOfReach       ReasonKind = "out-of-reach"   // too few operators can agree, in any attempt
	ReasonAttemptFailed    ReasonKind = "attempt-failed" // too few can agree in this one
	ReasonDeadline         ReasonKind = "deadline"
	ReasonSuiteRefuses     ReasonKind = "suite-refuses" // the agreed files
	ReasonFileBlocked      ReasonKind = "file-blocked"  // its name is taken, or it was withdrawn
	ReasonSignerRefuses    ReasonKind = "signer-refuses"
	ReasonPaused           ReasonKind = "paused" // a restore has paused the queued request
)
