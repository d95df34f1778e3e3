package policy

import "github.com/reprosign/reprosign/attest"

// ReasonCode is the machine-readable form of a sentence that explains a release's state. It
// reveals no more than the sentence, and does not affect decisions. Codes are stored and
// transmitted, so their values must not change.
type ReasonCode struct {
	Kind   ReasonKind `json:"kind"`            // empty if the sentence has no code
	Differ bool       `json:"differ,omitzero"` // some operators built different files

	// These fields describe the first failure whose reason the sentence gives.
	Failure  attest.Outcome `json:"failure,omitzero"`
	Cause    attest.Cause   `json:"cause,omitzero"`
	Detail   string         `json:"detail,omitzero"`   // the cause in human-readable form
	Download string         `json:"download,omitzero"` // which download failed and why, from the report

	// Abandoned is true if the release expired and the coordinator could not open the next
	// attempt at its request.
	Abandoned bool `json:"abandoned,omitzero"`

	// WithdrawnFile is set if [ReasonFileBlocked] is due to a file's withdrawal. It is the
	// name that the build gave that file.
	WithdrawnFile string `json:"withdrawnFile,omitzero"`
	// Unclaimed is true if [ReasonSuiteRefuses] is due to built files that the publisher's
	// claim (the digests of its own build) lacks.
	Unclaimed bool `json:"unclaimed,omitzero"`
}

// ReasonKind is the main reason for the state of a release.
type ReasonKind string

// The kinds of reasons. [Evaluate] never returns ReasonFileBlocked, ReasonSignerRefuses or
// ReasonPaused.
const (
	ReasonOther            ReasonKind = "other"
	ReasonEnoughAgree      ReasonKind = "enough-agree"
	ReasonPublishedDiffers ReasonKind = "published-differs" // the build differs from the files that are already published
	// The build differs from the publisher's own build.
	ReasonClaimDiffers ReasonKind = "claim-differs"
	// The policy does not allow the release.
	ReasonNotAdmitted   ReasonKind = "not-admitted"
	ReasonOutOfReach    ReasonKind = "out-of-reach"   // too few operators can agree, in any attempt
	ReasonAttemptFailed ReasonKind = "attempt-failed" // too few operators can agree in this attempt
	ReasonDeadline      ReasonKind = "deadline"
	ReasonSuiteRefuses  ReasonKind = "suite-refuses" // the suite does not permit the built files
	ReasonFileBlocked   ReasonKind = "file-blocked"  // a file's name is taken, or the file was withdrawn
	ReasonSignerRefuses ReasonKind = "signer-refuses"
	ReasonPaused        ReasonKind = "paused" // the request stays queued after a restore from backup
)
