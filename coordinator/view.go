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

// PackageView is a [Package] together with the release that is most relevant for it.
type PackageView struct {
	Package

	ID      int32 // a stable ID
	Release attest.Digest
	Suite   string
	Source  string
	State   bus.State // of the release
	Opened  attest.Time
	Newest  bool          // it is the newest version of this package in its suite and architecture
	Policy  attest.Digest // of the release
	// Counted is the result for the newest version of the source (its [Standing]), if the
	// release is one of those that determine this result.
	Counted Result
	// Published is the reproducibility rating of the source's published version, if the
	// release is one of those that determine this rating.
	Published pkgstatus.Rating
}

// PackageFilter selects packages. An empty field matches all packages.
type PackageFilter struct {
	Suite, Source, File, Name, Version, Architecture string
	Newest                                           bool // only the newest version of each package
	Published                                        bool // only files of published versions
	// Reverse reverses the order, so that a package's most recently added file comes first.
	Reverse bool
	// After is the cursor for paging: the position of the last package of the previous
	// page.
	After PackagePosition
}

// PackagePosition is a package's place in the list of all packages, which is sorted by name
// and ID.
type PackagePosition struct {
	Name string
	ID   int32
}

// FoundFile is a file that a rebuilder or the publisher has built, and that differs from
// the file on which the rebuilders agreed.
type FoundFile struct {
	Release attest.Digest
	Name    string
	Set     attest.Digest // digest of the set of built files that contains it; zero if only the publisher has it
}

// Listed is the short form of a release that lists use. It is cheaper to read than a
// [View].
type Listed struct {
	Release      attest.Digest
	Suite        string
	Source       string
	Version      string
	Architecture string
	State        bus.State
	Opened       attest.Time
	Deadline     attest.Time
	Policy       attest.Digest
}

// CheckpointView is a published checkpoint of the log.
type CheckpointView struct {
	Size int64
	Note []byte // with all signatures
	At   attest.Time
}

// IndexView is the public information about a repository index whose decision is in the
// published log.
//
// Of the Packages that it lists, a package is Covered if the log has a decision to sign its
// file and the index describes the file as that decision does. Otherwise it is Exempt if
// the admins have temporarily permitted listing it.
type IndexView struct {
	Request   attest.Digest    `json:"request"`
	Suite     string           `json:"suite"`
	Index     string           `json:"index"`
	Publisher string           `json:"publisher"`
	SHA256    attest.Digest    `json:"sha256"` // of the Release file or the database
	State     string           `json:"state"`
	Reason    string           `json:"reason"`
	Rule      attest.IndexRule `json:"rule"`
	Packages  int              `json:"packages"`
	Covered   int              `json:"covered"`
	Exempt    int              `json:"exempt"`
	Kept      int              `json:"kept"` // neither covered nor exempt, and kept from the last signed index
	LogIndex  int64            `json:"logIndex"`
	Decided   attest.Time      `json:"decided"`
	Signed    attest.Time      `json:"signed,omitzero"`
	Policy    attest.Digest    `json:"policy,omitzero"` // in force when it was decided
	Insecure  bool             `json:"insecure"`        // Policy is marked as insecure; set by the dashboard
	// Uncompared counts the covered packages whose relations (Depends and similar fields)
	// could not be compared with the index, because no rebuilder voted on them. It is set
	// only if the index compares relations.
	Uncompared int `json:"uncompared,omitzero"`
}

// Uncovered returns the number of listed packages that are neither covered nor exempt.
func (v IndexView) Uncovered() int { return v.Packages - v.Covered - v.Exempt }

// Exemption is a file that the admins permit indexes to list until the time Until, even if
// it was not rebuilt.
type Exemption struct {
	SHA256   attest.Digest `json:"sha256"`
	Reason   string        `json:"reason"`
	Until    attest.Time   `json:"until"`
	LogIndex int64         `json:"logIndex"`
}

// FileWithdrawal is an admin's withdrawal that names a file, not a release.
type FileWithdrawal struct {
	SHA256   attest.Digest `json:"sha256"`
	By       string        `json:"by"`
	Reason   string        `json:"reason"`
	LogIndex int64         `json:"logIndex"`
}

// ApprovedView is the public information about an approval: a statement in which several
// people permit signing a file or a Git tag that nobody rebuilt. It exists once a decision
// about the approval is in the published log.
type ApprovedView struct {
	ID     attest.Digest       `json:"id"` // of the approval's payload
	Kind   attest.ApprovedKind `json:"kind"`
	Suite  string              `json:"suite"`
	Name   string              `json:"name"`
	Source string              `json:"source,omitzero"` // the project of a tag
	Text   string              `json:"text,omitzero"`   // the tag object without its signature
	Size   int64               `json:"size"`
	SHA256 attest.Digest       `json:"sha256"` // of the file, or of Text
	Why    string              `json:"why"`    // the approvers' reason
	At     attest.Time         `json:"approved"`
	Until  attest.Time         `json:"until"`

	State  string `json:"state"`  // waiting, signed, refused or withdrawn
	Reason string `json:"reason"` // for the state

	// The following fields describe the decision that was signed, or else the newest
	// decision.
	Decision    attest.Digest `json:"decision"`
	Approvers   []string      `json:"approvers"`
	Threshold   int           `json:"threshold"`
	Eligible    int           `json:"eligible"` // how many could have approved
	Certificate string        `json:"certificate"`
	Policy      attest.Digest `json:"policy"`
	LogIndex    int64         `json:"logIndex"`
	Decided     attest.Time   `json:"decided"`

	Signed attest.Time `json:"signed,omitzero"` // when it was signed; stays set after a withdrawal
	// SignedFor is the approval that the signature names: this one, or an earlier one of the same bytes.
	SignedFor attest.Digest `json:"signedFor,omitzero"`
}

// ApprovedFilter selects approvals. An empty field matches all approvals.
type ApprovedFilter struct {
	ID, SHA256  string // the digest or its start, in lower-case hexadecimal
	Kind        attest.ApprovedKind
	Suite, Name string
	Before      int64 // the paging cursor: only decisions with a lower index in the log
}

// Update is an event of a release: a change of state, or progress within a state. Examples
// of progress are that a rebuilder has answered, that the release waits for something else,
// and that one of its files was withdrawn.
//
// Updates become visible in the order of Sequence, so a reader that has seen a number
// cannot miss a lower one.
type Update struct {
	Sequence     int64
	Release      attest.Digest
	State        bus.State
	At           attest.Time
	Progress     bool // the state is the same as before
	Suite        string
	Source       string
	Version      string
	Architecture string
	Policy       attest.Digest // of the release
}

// Rebuild is the newest file of a Debian or Arch package, in the form that the dashboard
// needs to serve the API of rebuilderd, Arch Linux's rebuild server.
type Rebuild struct {
	ID            int32 // of the package
	Build         int32 // of the release, the same for all packages of one release
	Release       attest.Digest
	Suite         string
	Source        string
	SourceVersion string
	BuiltFor      string // architecture that the release was built for
	Kind          string
	Name          string
	Version       string
	Architecture  string
	Result        Result
	State         bus.State // of the release
	Opened        attest.Time
	Built         attest.Time   // when the release was decided or ended
	HasLink       bool          // there is an attestation in rebuilderd's format
	Policy        attest.Digest // of the release
	// Comparison is the lowest number among the stored reports that show how builds of this
	// file differ. It is 0 if there is no such report.
	Comparison int
}

// OpenRelease is a release in the state [bus.StateBuilding] or [bus.StateHeld].
type OpenRelease struct {
	Build        int32 // as in [Rebuild]
	Release      attest.Digest
	Suite        string
	Source       string
	Version      string
	Architecture string
	Opened       attest.Time
}

// ChangedPackage is the newest version of a package in a suite and architecture, if its
// reproducibility has changed. Either it reproduces although the admins have exempted the
// package from being rebuilt, or its builds differ although an earlier version reproduced.
type ChangedPackage struct {
	Suite        string        `json:"suite"`
	Name         string        `json:"name"`
	Architecture string        `json:"architecture"`
	Version      string        `json:"version"`
	Release      attest.Digest `json:"release"`
	Opened       attest.Time   `json:"opened"` // when the release was opened
	// LastReproduced is the earlier version that was signed last. It is empty for a package that reproduces.
	LastReproduced string `json:"lastReproduced,omitzero"`
}

// ChangedPackages is a truncated list of changed packages. It keeps those whose releases
// were opened last.
type ChangedPackages struct {
	Packages []ChangedPackage `json:"packages"`
	Count    int              `json:"count"` // the total before truncation
}

// IsZero reports whether no package has changed.
func (c ChangedPackages) IsZero() bool { return c.Count == 0 }
