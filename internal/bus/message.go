package bus

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Every message is JSON with exactly the members below. Messages are not
// signed: what matters in them are envelopes, and those are.

// MaxMessage bounds every message on the bus, in bytes; MaxVote bounds a vote
// with its artifact list and states.
const (
	MaxMessage = 4 << 20
	MaxVote    = 1 << 20
)

// Task asks a rebuilder to build one release.
type Task struct {
	Opening *attest.Envelope `json:"opening"`
	Request *attest.Envelope `json:"request"`
}

// Vote carries a rebuild statement. The artifact set and the states travel
// beside it when the outcome is built, and only then.
type Vote struct {
	Envelope  *attest.Envelope `json:"envelope"`
	Artifacts attest.Artifacts `json:"artifacts,omitempty"`
	States    []attest.State   `json:"states,omitempty"`
}

// Event tells that a release changed state. It holds no digest of an undecided release.
type Event struct {
	Release attest.Digest `json:"release"`
	Suite   string        `json:"suite"`
	State   State         `json:"state"`
	At      attest.Time   `json:"at"`
}

// DecideRequest asks the signer for verdicts. Policies are not in it: the
// signer has them from the log.
type DecideRequest struct {
	Cases []DecideCase `json:"cases"`
	// FileWithdrawals has no effect. Protocol 3 allows it.
	FileWithdrawals bool `json:"fileWithdrawals,omitzero"`
	// Health, without cases, asks what is wrong with the signer.
	Health bool `json:"health,omitzero"`
	// Revocations, without cases, asks for those in the signer's files.
	Revocations bool `json:"revocations,omitzero"`
	// Certificate, without cases, asks for the one with this fingerprint.
	Certificate string `json:"certificate,omitzero"`
}

// DecideCase is one release as the coordinator closed it.
type DecideCase struct {
	Opening   *attest.Envelope   `json:"opening"`
	Request   *attest.Envelope   `json:"request"`
	Claim     *attest.Claim      `json:"claim,omitzero"`
	Votes     []*attest.Envelope `json:"votes"`
	Artifacts attest.Artifacts   `json:"artifacts"` // the agreed set
}

// DecideReply answers each case in order: a decision or an error.
type DecideReply struct {
	Results []DecideResult `json:"results"`
	Health  *Health        `json:"health,omitzero"` // if it was asked for
	// Revocations are binary OpenPGP signatures, if they were asked for.
	Revocations [][]byte `json:"revocations,omitzero"`
	Certificate []byte   `json:"certificate,omitzero"` // if it was asked for, and is held
}

// DecideResult is a sealed decision or the reason why there is none.
type DecideResult struct {
	Decision *attest.Envelope `json:"decision,omitzero"`
	Error    *Error           `json:"error,omitzero"`
}

// SignRequest asks the signer to sign artifacts of one logged decision. It
// carries all that the decision followed from, so that the signer can follow it
// again: whoever forges a decision has no votes to show.
type SignRequest struct {
	Decision    *attest.Envelope   `json:"decision"`
	Opening     *attest.Envelope   `json:"opening"`
	Request     *attest.Envelope   `json:"request"`
	Claim       *attest.Claim      `json:"claim,omitzero"`
	Votes       []*attest.Envelope `json:"votes"` // those that the decision lists
	Artifacts   attest.Artifacts   `json:"artifacts"`
	States      []attest.State     `json:"states"`
	Certificate string             `json:"certificate"` // fingerprint
	// Only names the artifacts to sign when others of the set already have
	// their one signature; empty means all.
	Only []string `json:"only,omitzero"`
	// Proof is of the decision and OpeningProof of the opening, each under the
	// first checkpoint over it that enough witnesses cosigned. Where there are no
	// witnesses the signer's own copy of the log is enough, and only indexes count.
	Proof        LogProof `json:"proof"`
	OpeningProof LogProof `json:"openingProof"`
	// Index asks about a repository index instead; everything else is empty then.
	Index *IndexTask `json:"index,omitzero"`
	// Approved asks about an approved file or tag instead, in the same way.
	Approved *ApprovedTask `json:"approved,omitzero"`
}

// LogProof shows an entry under a checkpoint.
type LogProof struct {
	Index      int64           `json:"index"`
	Hashes     []attest.Digest `json:"hashes"`
	Checkpoint []byte          `json:"checkpoint"` // signed note
}

// SignReply holds one binary OpenPGP signature per artifact asked for, in the
// order of the set, the sealed statement about them, and the certificate that
// they verify under. For a repository index the statement says which they are.
type SignReply struct {
	Signatures  [][]byte         `json:"signatures,omitzero"`
	Links       [][]byte         `json:"links,omitzero"` // signatures by the policy's link key, in the same order; or none
	Made        *attest.Envelope `json:"made,omitzero"`
	Certificate []byte           `json:"certificate,omitzero"`
	Index       *IndexAnswer     `json:"index,omitzero"`
	Approved    *ApprovedAnswer  `json:"approved,omitzero"`
	Second      *IndexSignatures `json:"second,omitzero"` // if two certificates have signed an index
	Error       *Error           `json:"error,omitzero"`
}

// IndexSignatures is what one certificate has made on a decision about an index.
type IndexSignatures struct {
	Signatures  [][]byte         `json:"signatures"` // by kind
	Made        *attest.Envelope `json:"made"`       // the statement about them
	Certificate []byte           `json:"certificate"`
}

// SubmitRequest submits a release request or, alone, a signed policy, a repository
// index or a piece of its files. The claim may be left out if an earlier request of
// the same publisher brought it, and so may the files.
type SubmitRequest struct {
	Request *attest.Envelope `json:"request,omitzero"`
	Claim   *attest.Claim    `json:"claim,omitzero"`
	// Files are all that agents need for the release and get from no URL: sources of
	// the recipe, and what these name.
	Files  []RepositoryFile `json:"files,omitzero"`
	Policy *attest.Envelope `json:"policy,omitzero"`
	Index  *IndexSubmission `json:"index,omitzero"`
	Piece  *Piece           `json:"piece,omitzero"`
	// Urgent, with Request, has it opened at once and built first.
	Urgent bool `json:"urgent,omitzero"`
	// Deliver and Download are each alone too, see [DeliveryAPI].
	Deliver  *DeliveryRequest `json:"deliver,omitzero"`
	Download *ArtifactPiece   `json:"download,omitzero"`
	// Rebuilt is alone too, see [RebuiltAPI].
	Rebuilt *RebuiltRequest `json:"rebuilt,omitzero"`
	// SignedIndex is alone too, see [Conn.OpenIndexFile].
	SignedIndex *IndexPiece `json:"signedIndex,omitzero"`
	// Upload and Host are each alone too, see [ServedAPI].
	Upload *Upload    `json:"upload,omitzero"`
	Host   *IndexName `json:"host,omitzero"`
}

// ListEnded stands in place of a state in a [ListRequest]. It selects the requests that have ended
// without a release, newest first.
const ListEnded State = "ended"

// SubmitReply names the newest release of the request, or the accepted policy's digest. If the
// request is queued, Release is the request's digest.
type SubmitReply struct {
	Release attest.Digest   `json:"release,omitzero"`
	Attempt int             `json:"attempt,omitzero"`
	Policy  attest.Digest   `json:"policy,omitzero"`
	Index   *IndexSubmitted `json:"index,omitzero"` // if one was submitted
	// Missing are the files of a release request that the coordinators do not have whole.
	// Bring their pieces and submit again; until then nothing happens.
	Missing  []attest.Digest `json:"missing,omitzero"`
	Delivery *Delivery       `json:"delivery,omitzero"` // answers Deliver
	Data     []byte          `json:"data,omitempty"`    // answers Download, and Rebuilt with a piece
	Rebuilt  []RebuiltFile   `json:"rebuilt,omitempty"` // answers Rebuilt
	Host     HostRecord      `json:"host,omitzero"`     // answers Host
	Error    *Error          `json:"error,omitzero"`
}

// StatusRequest asks for a release by its id, by its request's digest, or by
// the SHA-256 of an artifact (looked up among decided releases only), or for the
// newest one of a source; or for a repository index by its request's digest.
type StatusRequest struct {
	Release  attest.Digest `json:"release,omitzero"`
	Request  attest.Digest `json:"request,omitzero"`
	Artifact attest.Digest `json:"artifact,omitzero"`
	Source   string        `json:"source,omitzero"`
	Index    attest.Digest `json:"index,omitzero"`
	// Approved asks instead for an approval of a file or tag, see [ApprovedAPI].
	Approved attest.Digest `json:"approved,omitzero"`
	// List asks for many releases instead, without their votes and artifacts.
	List *ListRequest `json:"list,omitzero"`
	// Search asks instead for the releases that a text names; see [Conn.Search].
	Search string `json:"search,omitzero"`
	// Items asks instead for items of all kinds; see [Conn.Items].
	Items *ItemsRequest `json:"items,omitzero"`
	// Listed asks instead about the files of a repository; see [ListedAPI].
	Listed *ListedRequest `json:"listed,omitzero"`
	// Health asks about the installation instead.
	Health *HealthRequest `json:"health,omitzero"`
	// Proof asks instead for the proof that the entry at this index of the log came before
	// the next policy. The reply has it in Evidence.
	Proof *int64 `json:"proof,omitzero"`
	// Requested asks instead for the releases whose artifacts a publisher waits for.
	Requested bool `json:"requested,omitzero"`
	// UrgentFor asks instead for the urgent releases that this rebuilder has not begun.
	UrgentFor string `json:"urgentFor,omitzero"`
	// ExemptName asks instead for the newest exemption of this package name in each suite,
	// even if it has ended.
	ExemptName string `json:"exemptName,omitzero"`
	// Rollbacks asks instead for the permissions of an index to go back; see [Conn.Rollbacks].
	Rollbacks *IndexName `json:"rollbacks,omitzero"`
	// Contradicted asks instead for the newest release in which the file with this SHA-256
	// was claimed, and no rebuilder built it.
	Contradicted attest.Digest `json:"contradicted,omitzero"`
	// LastIndex asks instead for the last signed version of an index.
	LastIndex *IndexName `json:"lastIndex,omitzero"`
	// Revocations asks instead for the revocations of all signing keys; see [Conn.Revocations].
	Revocations bool `json:"revocations,omitzero"`
	// Evidence asks for the bundle too, if there is one.
	Evidence bool `json:"evidence,omitzero"`
	// Task asks for the envelopes that the release was opened with.
	Task bool `json:"task,omitzero"`
	// Differences asks why the builds of the release differ, if its embargo is over.
	Differences bool `json:"differences,omitzero"`
	// Details has no effect. Protocol 3 requires it together with Differences; use [Conn.Differences].
	Details bool `json:"details,omitzero"`
	// Dashboard asks for the URL of the dashboard too.
	Dashboard bool `json:"dashboard,omitzero"`
	// Work asks for [VoteStatus].Now too.
	Work bool `json:"work,omitzero"`
	// Revoked asks for the revoked certificates that have signed the release.
	Revoked bool `json:"revoked,omitzero"`
	// WaitFor and WaitSeconds let the answer wait, for at most MaxWait, until
	// the release has reached the state or can no longer reach it.
	WaitFor     State `json:"waitFor,omitzero"`
	WaitSeconds int   `json:"waitSeconds,omitzero"`
}

// ListRequest narrows a list of releases, which begins with the newest. Empty members
// narrow nothing.
type ListRequest struct {
	Suite   string `json:"suite,omitzero"`
	Source  string `json:"source,omitzero"`
	Version string `json:"version,omitzero"` // does not narrow the requests without a release
	State   State  `json:"state,omitzero"`
	// Opened and Release identify the last release that was listed so far. The list continues after it.
	Opened  attest.Time   `json:"opened,omitzero"`
	Release attest.Digest `json:"release,omitzero"`
}

// MaxList bounds the releases in one answer. A shorter list is the end.
const MaxList = 50

// MaxWait is the longest that a status request waits at the coordinator, in seconds.
const MaxWait = 55

// StatusReply describes a release. Digests and artifacts are there only once
// the release is decided.
type StatusReply struct {
	Release     *ReleaseStatus     `json:"release,omitzero"`
	Evidence    []byte             `json:"evidence,omitzero"`    // the bundle's bytes
	Task        *Task              `json:"task,omitzero"`        // if it was asked for
	Differences *Differences       `json:"differences,omitzero"` // if it was asked for
	CauseCode   Code               `json:"causeCode,omitempty"`  // carries Differences.CauseCode
	Dashboard   string             `json:"dashboard,omitzero"`   // if it was asked for, and the coordinator knows it
	Index       *IndexStatus       `json:"index,omitzero"`       // if it was asked for
	Approved    *ApprovedStatus    `json:"approved,omitzero"`    // if it was asked for
	List        []*ReleaseStatus   `json:"list,omitzero"`        // if it was asked for
	Found       *Found             `json:"found,omitzero"`       // if it was asked for
	Items       *Items             `json:"items,omitzero"`       // if it was asked for
	Listed      ListedReply        `json:"listed,omitzero"`      // if it was asked for
	Health      *Health            `json:"health,omitzero"`      // if it was asked for
	Requested   []attest.Digest    `json:"requested,omitempty"`  // if it was asked for
	Urgent      []attest.Digest    `json:"urgent,omitempty"`     // if it was asked for
	ExemptIn    []ExemptIn         `json:"exemptIn,omitempty"`   // if it was asked for
	Rollbacks   []*attest.Envelope `json:"rollbacks,omitempty"`  // if they were asked for
	Revoked     [][]byte           `json:"revoked,omitempty"`    // binary certificates with their revocations, if they were asked for
	Revocations [][]byte           `json:"revocations,omitzero"` // binary OpenPGP signatures, if they were asked for
	Error       *Error             `json:"error,omitzero"`
}

// ExemptIn says until when a package is, or was, exempt by name in a suite.
type ExemptIn struct {
	Suite string      `json:"suite"`
	Until attest.Time `json:"until"`
}

// ReleaseStatus is what anybody on the bus may know of a release.
type ReleaseStatus struct {
	Release      attest.Digest     `json:"release"`
	Request      attest.Digest     `json:"request"`
	Attempt      int               `json:"attempt"`
	Newest       attest.Digest     `json:"newest"` // the newest attempt at the same request
	Suite        string            `json:"suite"`
	Source       string            `json:"source"`
	Version      string            `json:"version"`
	Architecture string            `json:"architecture"`
	State        State             `json:"state"`
	Final        bool              `json:"final"`  // no later state and no further attempt will come
	Reason       string            `json:"reason"` // one sentence: why it is in this state
	Code         policy.ReasonCode `json:"code,omitzero,omitempty"`
	Diagnosis    Diagnosis         `json:"diagnosis,omitzero,omitempty"`
	PolicySerial uint64            `json:"policySerial"`
	Policy       attest.Digest     `json:"policy"`
	Threshold    int               `json:"threshold"`
	Operators    int               `json:"operators"`
	Ground       string            `json:"ground,omitzero"`
	Opened       attest.Time       `json:"opened"`
	Deadline     attest.Time       `json:"deadline"`
	Votes        []VoteStatus      `json:"votes"`
	Artifacts    []ArtifactStatus  `json:"artifacts,omitzero"`
	LogIndex     *int64            `json:"logIndex,omitzero"`
	TreeSize     int64             `json:"treeSize,omitzero"`
}

// VoteStatus is one rebuilder's view of a release: pending, reported (it has
// answered, embargoed), agrees, differs, build-failed, infra-error, equivocated.
type VoteStatus struct {
	Rebuilder string        `json:"rebuilder"`
	Operator  string        `json:"operator"`
	View      string        `json:"view"`
	Set       attest.Digest `json:"set,omitzero"` // decided releases only
	// Now is what the heartbeats of a pending rebuilder say, if they were asked for and there are
	// any: building, queued, scheduled or offline.
	Now string `json:"now,omitzero"`
}

// ArtifactStatus is one decided artifact and its signatures.
type ArtifactStatus struct {
	attest.Artifact `json:",inline"`

	Signatures []SignatureStatus `json:"signatures"`
}

// SignatureStatus is one stored signature: the binary packet.
type SignatureStatus struct {
	Certificate string `json:"certificate"`
	Kind        string `json:"kind"`
	Signature   []byte `json:"signature"`
}

// PolicyRequest asks for the policies after a serial, oldest first.
type PolicyRequest struct {
	After uint64 `json:"after"`
	// A signer may send one of these instead. They share this subject because it may use it everywhere.
	Report     *Report        `json:"report,omitzero"`
	Health     *HealthRequest `json:"health,omitzero"`
	Revocation *Revocation    `json:"revocation,omitzero"`
	Lost       *attest.Lost   `json:"lost,omitzero"` // see [LostAPI]
}

// PolicyReply holds signed policies, as many as fit.
type PolicyReply struct {
	Policies []*attest.Envelope `json:"policies"`
	More     bool               `json:"more,omitzero"`   // ask again, after the last one's serial
	Health   *Health            `json:"health,omitzero"` // if it was asked for
	Error    *Error             `json:"error,omitzero"`
}

// ReceiptsRequest asks, as one rebuilder, what became of statements.
type ReceiptsRequest struct {
	Statements []attest.Digest `json:"statements"` // at most attest.MaxReceipt
}

// ReceiptsReply holds sealed receipts and rejections for those the coordinator
// knows; a statement that is in none of them has to be sent again.
type ReceiptsReply struct {
	Envelopes []*attest.Envelope `json:"envelopes"`
	Error     *Error             `json:"error,omitzero"`
}

// WithdrawRequest delivers a sealed withdrawal, or an approval that lifts some. With
// About alone it asks what there is to withdraw or to lift.
type WithdrawRequest struct {
	Withdrawal *attest.Envelope `json:"withdrawal"`
	Approval   *attest.Envelope `json:"approval,omitzero"`
	About      attest.Digest    `json:"about,omitzero"`
	Exemption  bool             `json:"exemption,omitzero"` // with About: asks for [Withdrawable].Exemption too
	// Approved, alone, submits an approval of a file or tag instead, see [ApprovedAPI].
	Approved *ApprovedSubmission `json:"approved,omitzero"`
	// Lost asks instead for what a restore has lost about a digest, see [LostAPI].
	Lost attest.Digest `json:"lost,omitzero"`
	// LostAfter is the greatest ID in the previous answer about Lost.
	LostAfter attest.Digest `json:"lostAfter,omitzero"`
}

// WithdrawReply says whether the withdrawal stands, or is lifted.
type WithdrawReply struct {
	Release attest.Digest `json:"release,omitzero"`
	About   *Withdrawable `json:"about,omitzero"` // only if it was asked for
	Lost    *attest.Lost  `json:"lost,omitzero"`  // only if it was asked for
	Error   *Error        `json:"error,omitzero"`
}

// ComplainRequest delivers a sealed complaint with its proof: the receipt that
// says counted, and the statement that the decision does not list. It is also
// how an agent keeps a complaint.
type ComplainRequest struct {
	Complaint *attest.Envelope `json:"complaint"`
	Receipt   *attest.Envelope `json:"receipt"`
	Statement *attest.Envelope `json:"statement"`
}

// ComplainReply names the complaint about that statement that is on its way into
// the log, which is an earlier one if there was one.
type ComplainReply struct {
	Complaint attest.Digest `json:"complaint,omitzero"`
	Error     *Error        `json:"error,omitzero"`
}
