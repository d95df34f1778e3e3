package coordinator

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// View is the public information about a release. The dashboard's pages, the JSON API and
// the bus all show it. It omits what is under embargo: the digests of the builds stay
// secret until the decision is in the log or the last attempt ends, so that no rebuilder
// can copy them.
type View struct {
	Release      attest.Digest
	Request      attest.Digest
	Attempt      int
	Attempts     int           // number of attempts at the request so far
	Newest       attest.Digest // the newest attempt's release id
	Suite        string
	Source       string
	Version      string
	Architecture string
	Publisher    string
	State        bus.State
	Final        bool              // neither another state nor another attempt will come
	Reason       string            // one sentence; contains no digest
	Code         policy.ReasonCode // the machine-readable form of Reason
	// Diagnosis says who built something different, if builds differ.
	Diagnosis    bus.Diagnosis
	PolicySerial uint64
	Policy       attest.Digest
	// Threshold is how many of the invited Operators must agree.
	Threshold int
	Operators int
	// Blind means that the files were not public while they were built, so that no vote can
	// be a copy.
	Blind       bool
	Claimed     bool // the request has a claim: the digests of the publisher's own build
	Disclosed   bool // the embargo is over: digests are shown
	Opened      attest.Time
	Deadline    attest.Time
	DecidedAt   attest.Time // this and the next three times are zero until the event
	LoggedAt    attest.Time
	SignedAt    attest.Time
	EndedAt     attest.Time // when it reached the state conflict, expired or withdrawn
	Votes       []VoteView  // one for each invited rebuilder, sorted by name
	Decision    attest.Digest
	LogIndex    int64 // -1 until logged
	TreeSize    int64 // of the first checkpoint that covers the decision
	Artifacts   []ArtifactView
	Withdrawn   string // the withdrawal's reason
	HasEvidence bool
	// WithdrawnFile describes a withdrawal in force that covers one of the release's files.
	// Unlike the state Withdrawn, it ends with a lift.
	WithdrawnFile string
}

// Reported is the status of a rebuilder that has sent a result which the embargo still
// hides.
const Reported policy.View = "reported"

// VoteView is the public status of one rebuilder's vote on a release.
type VoteView struct {
	Rebuilder string
	Operator  string
	// View is the status, such as pending, agrees or [Reported].
	View      policy.View
	Statement attest.Digest // digest of the rebuilder's statement; zero during the embargo
	Set       attest.Digest // digest of the built files; zero during the embargo, or without a vote
	At        attest.Time   // when it was committed; zero while pending
	Cause     attest.Cause  // the cause of a machine fault or failed download, if the agent reported one
}

// ArtifactView is a decided artifact and its signatures.
type ArtifactView struct {
	attest.Artifact

	Signatures []SignatureView
}

// SignatureView is a stored signature. Release is the release for whose decision it was
// made.
type SignatureView struct {
	Certificate string
	Kind        attest.SignatureKind
	Signature   []byte
	Release     attest.Digest
	At          attest.Time
}

// Filter selects releases. An empty field matches all releases.
type Filter struct {
	Request                              attest.Digest
	Suite, Source, Version, Architecture string
	State                                bus.State
	Rebuilder                            string // an invited rebuilder
	// LastTries leaves out each undecided release that was followed by another try, a later
	// release of the same suite, source, version, architecture and part (a Debian source's
	// architecture-dependent or -independent packages). It has no effect together with
	// Result or Published.
	LastTries bool
	// Result selects the sources whose newest version has this result (see [Standing]), and
	// lists the release that determines each result.
	Result Result
	// Published selects the packages whose published version has this rating, and lists the
	// release behind each rating. It cannot be combined with Result.
	Published pkgstatus.Rating
	// Since and Until limit the time of the opening. Since is inclusive, and Until is
	// exclusive.
	Since, Until attest.Time
	// Before is the cursor for paging: only releases that were opened earlier, or at the
	// same time with a lower ID, are listed.
	Before Position
}

// Position is a release's place in the list of all releases, which is sorted newest first.
type Position struct {
	Opened  attest.Time
	Release attest.Digest
}
