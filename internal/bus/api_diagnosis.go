package bus

// Diagnosis describes which parties' builds of a release differ from each other, including
// builds whose votes came too late to count. It is zero if no builds differ, and during the
// embargo, the time during which the release's digests are secret.
type Diagnosis struct {
	Kind DiagnosisKind `json:"kind"`
	// Text names the parties and the possible causes, in whole sentences.
	Text string `json:"text"`
	// Pending is true if Kind is [TooFewBuilds], and the result of another operator may
	// still change the diagnosis.
	Pending bool `json:"pending,omitzero"`
}

// DiagnosisKind is the machine-readable form of a [Diagnosis]. Kinds are stored, so their
// values must not change.
type DiagnosisKind string

// The kinds of diagnoses. A publisher's claim (the digests of its own build) counts as one
// build.
const (
	PublisherDiffers DiagnosisKind = "publisher-differs" // most operators agree with each other, and none with the claim
	RebuilderDiffers DiagnosisKind = "rebuilder-differs" // one operator differs from all other builds, which are equal
	NotReproducible  DiagnosisKind = "not-reproducible"  // no two builds are equal
	SplitBuilds      DiagnosisKind = "split"             // some builds are equal, but neither of the first two kinds applies
	TooFewBuilds     DiagnosisKind = "too-few"           // no two builds are equal, but there are too few to blame the source
)
