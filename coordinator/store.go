package coordinator

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/release/search"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/service/health"
)

// Errors of a store that its callers act on.
var (
	// ErrUnavailable: the database is away; the call may be repeated.
	ErrUnavailable = errors.New("database unavailable")
	// ErrNotFound: there is no such thing.
	ErrNotFound = errors.New("not found")
	// ErrExists: another replica or an earlier call was first.
	ErrExists = errors.New("exists already")
	// ErrQuota: a limit on uploads or on waiting index requests is reached.
	ErrQuota = errors.New("quota exceeded")
	// ErrFenced: the lease was lost to another worker; the result is not stored.
	ErrFenced = errors.New("lease lost to another worker")
	// ErrNewerApproval: another approval sets the end of a file's exemption.
	ErrNewerApproval = errors.New("a newer approval counts")
	// ErrTooLate: the release is past the state in which this could be done.
	ErrTooLate = errors.New("release is past that state")
	// ErrSuperseded: another replica stored a newer policy than the one this was made under.
	ErrSuperseded = errors.New("there is a newer policy")
	// ErrForked: the log in the database is not a continuation of what was
	// signed. Nothing may be signed any more until a person has looked.
	ErrForked = errors.New("log history differs from what was signed")
)

// Topic is what a notification of the store is about.
type Topic string

// The topics, one per loop.
const (
	TopicTasks    Topic = "tasks"    // releases whose tasks are not published
	TopicEvaluate Topic = "evaluate" // releases due for a verdict
	TopicDecide   Topic = "decide"   // closed releases without decision
	TopicOutbox   Topic = "outbox"   // entries not yet in the tree, or a tree not yet under a checkpoint
	TopicSign     Topic = "sign"     // signing jobs
	TopicRetry    Topic = "retry"    // requests that need their next attempt
	TopicEvents   Topic = "events"   // state changes to publish
	TopicPolicy   Topic = "policy"   // a newer policy
	TopicLog      Topic = "log"      // a newer checkpoint
	TopicUnsigned Topic = "unsigned" // decisions in the log without evidence; nobody notifies of it
	TopicReword   Topic = "reword"   // releases that got statements after their votes were closed
	TopicIndex    Topic = "index"    // repository indexes that wait for the signer, or that no longer do
	TopicApproval Topic = "approval" // the same for approvals of files and tags
	// TopicCatalogue: releases whose files are not known by name yet; nobody notifies of it.
	TopicCatalogue Topic = "catalogue"
	// TopicDelivery: a publisher waits for artifacts. It has no loop.
	TopicDelivery Topic = "delivery"
)

// Store holds all state of the coordinator. Every method is one transaction, safe to
// call from several replicas at once, and safe to repeat after ErrUnavailable:
// what was stored before is not stored twice. Times are the database's.
//
// What a method has stored or found stored, and what it returns to be signed or acknowledged,
// survives a failover to a synchronous standby.
//
// The sequencer, the anchorer and the webhooks declare their own methods in their packages.
type Store interface {
	// Time and notifications.

	// Now returns the database's time.
	Now(ctx context.Context) (time.Time, error)
	// Listen sends topics as they are notified, and every topic once after
	// each (re)connection, until ctx ends. Slow readers get topics merged, never lost.
	Listen(ctx context.Context) (<-chan Topic, error)
	// NextDue returns when the earliest item of a topic falls due that no
	// notification will announce: a settle time, a deadline, the end of a lease
	// or of a back-off. Zero if there is none.
	NextDue(ctx context.Context, topic Topic) (time.Time, error)

	// Policies.

	// AddPolicy stores a verified policy and its log entry. ErrExists for a
	// known digest; an error for a serial that is not the newest.
	AddPolicy(ctx context.Context, serial uint64, digest attest.Digest, e *attest.Envelope, entry Entry) error
	// Policies returns the policies with a serial above after, oldest first.
	Policies(ctx context.Context, after uint64) ([]*attest.Envelope, error)
	// UnpublishedPolicy returns the serial of the newest policy if no published checkpoint
	// covers it yet, else 0.
	UnpublishedPolicy(ctx context.Context) (uint64, error)

	// Uploads of publishers.

	// StorePiece stores a piece of an uploaded file, unless it is already stored. After the
	// last piece it verifies the file's digest. On a mismatch, it deletes the file and sets
	// wrong. It returns [ErrQuota] if a new file would take publisher above [MaxFiles] or
	// [MaxUnnamedFiles].
	StorePiece(ctx context.Context, publisher string, p bus.Piece) (wrong bool, err error)
	// Piece returns a piece of a publisher's upload, or of an artifact that was uploaded
	// for a comparison. It returns [ErrNotFound] if the piece is not stored.
	Piece(ctx context.Context, p bus.PieceOf) ([]byte, error)
	// MissingFiles returns the digests of those files that are not completely stored.
	MissingFiles(ctx context.Context, files []bus.RepositoryFile) ([]attest.Digest, error)
	// EarlierFiles returns the file list of the newest request that has the same publisher,
	// suite, source, version and architecture as r, and whose files include sources. The
	// list is empty if there is no such request. The files themselves may have been
	// deleted.
	EarlierFiles(ctx context.Context, r attest.Request, sources []attest.Source) ([]bus.RepositoryFile, error)
	// DropFiles deletes the uploads that are no longer needed. The signer needs the files
	// of waiting requests, of the newest signed index, and of indexes that were decided
	// after it. Rebuilders need the files of releases.
	DropFiles(ctx context.Context) error

	// Requests and their queue.
	//
	// A mass rebuild submits more requests than the rebuilders can build within one deadline.
	// So a request waits in the queue, without a release or a deadline, until the rebuilders
	// and the publisher's quota have room. It then leaves the queue in two steps: Dequeue
	// removes it, and the caller opens its release. If the caller fails in between,
	// [Coordinator.openNext] opens it.

	// Enqueue stores s, unless it is already stored. quota is the publisher's limit on open
	// releases. An urgent request skips the queue, or leaves it if it is already queued.
	// There are three outcomes:
	//
	//   - newest is not nil: the request already has a release, and this is its newest
	//     attempt.
	//   - queued is true: the request is durably stored in the queue.
	//   - Otherwise the caller must open the request.
	//
	// It returns [MissingFiles] if some of s.Files are not uploaded, and an error of kind
	// [bus.KindDenied] if the publisher has too many queued or urgent requests.
	Enqueue(ctx context.Context, s Submission, quota int, urgent bool) (newest *Release, queued bool, err error)
	// IsQueued reports whether request is in the queue. If it is, no crash or failover can
	// lose it.
	IsQueued(ctx context.Context, request attest.Digest) (bool, error)
	// Dequeue calls choose with the state of the queue, and removes and returns the chosen
	// request. It returns nil if choose returns false, or if the chosen request was
	// withdrawn or paused meanwhile. Calls from all replicas are serialized, and each sees
	// the earlier removals as load, so that no room is used twice.
	//
	// The caller must open the request. If it has not done so within gracePeriod,
	// [Store.Unopened] returns the request.
	Dequeue(ctx context.Context, gracePeriod time.Duration, choose func(backlog.State) (backlog.Head, bool)) (*Submission, error)
	// UrgentFor returns up to [bus.MaxWorking] urgent releases that rebuilder is not
	// building and that its operator has not answered, in the order in which they became
	// urgent.
	UrgentFor(ctx context.Context, rebuilder string) ([]attest.Digest, error)
	// Request returns the stored request with the given digest, queued or not, or
	// [ErrNotFound].
	Request(ctx context.Context, request attest.Digest) (Submission, error)
	// WithdrawRequest stops request and its undecided release, if it has one, without
	// writing a log entry. If the request is opened afterwards, that release is withdrawn
	// from its start. It returns [ErrTooLate] if a release of the request is decided, or if
	// its last attempt has failed.
	WithdrawRequest(ctx context.Context, request attest.Digest, reason string) error

	// Claims.
	//
	// A claim lists the files that the publisher has built itself. A request contains only
	// a salted digest of its claim, so that rebuilders cannot copy it; the store has the
	// claim itself.

	// EarlierClaim returns the claim that matches the salted digest in r, if r's publisher
	// has submitted it with a request for the same suite, source, version and architecture.
	// Otherwise it returns [ErrNotFound].
	EarlierClaim(ctx context.Context, r attest.Request) (*attest.Claim, error)
	// Contradicting returns the ID of the newest release whose claim lists file, but in
	// which no rebuilder built it. It searches only releases that have a diagnosis of their
	// differing builds and whose digests are no longer secret. It returns [ErrNotFound] if
	// there is none.
	Contradicting(ctx context.Context, file attest.Digest) (attest.Digest, error)

	// Opening releases.

	// Unopened returns requests whose next attempt must be opened (none yet, or
	// the last one expired with attempts left, and the pause after it is over), with
	// the number of that attempt.
	// A first attempt is left out for fresh after its request was stored.
	Unopened(ctx context.Context, limit int, fresh time.Duration) ([]Submission, []int, error)
	// CountedAttempt returns which attempt the number-th opening of request is, if attempts
	// that ended with their policy are not counted. The previous opening must exist.
	CountedAttempt(ctx context.Context, request attest.Digest, number int) (int, error)
	// Open stores a release, its tasks and its log entry. ErrExists if that
	// attempt was opened by somebody else, ErrTooLate if the request was withdrawn,
	// ErrSuperseded if its policy is not the newest.
	Open(ctx context.Context, r NewRelease) error
	// Abandon ends a request whose next attempt the policy no longer admits.
	Abandon(ctx context.Context, request attest.Digest, reason string) error
	// Release returns a release by id.
	Release(ctx context.Context, id attest.Digest) (*Release, error)
	// UnpublishedTasks returns releases whose tasks have to be (re)published.
	UnpublishedTasks(ctx context.Context, limit int) ([]*Release, error)
	// TasksPublished notes that they were.
	TasksPublished(ctx context.Context, releases []attest.Digest) error
	// UnpublishedEvents returns state changes that wait for publication, oldest first.
	UnpublishedEvents(ctx context.Context, limit int) ([]Event, error)
	// EventsPublished marks the events with these sequence numbers as published. It takes
	// each number, because numbers may commit out of order.
	EventsPublished(ctx context.Context, sequences []int64) error

	// Votes.

	// Ingest stores a batch of statements and returns what became of each. It locks
	// their releases before it reads the other votes: else two last votes that commit
	// at the same time would not see each other, and the quorum would be missed.
	Ingest(ctx context.Context, batch []Incoming) ([]Disposition, error)
	// Reject stores rejections, and messages that hold no statement.
	Reject(ctx context.Context, r []Rejected) error
	// Statements tells what became of a rebuilder's statements: dispositions
	// of stored ones, and sealed rejections.
	Statements(ctx context.Context, rebuilder string, digests []attest.Digest) (map[attest.Digest]Disposition, []*attest.Envelope, error)
	// UnloggedEquivocations returns proofs that still need their log entry.
	UnloggedEquivocations(ctx context.Context, limit int) ([]Equivocation, error)
	// LogEquivocation stores the log entry of a proof.
	LogEquivocation(ctx context.Context, e Equivocation, entry Entry) error
	// Disputed returns the envelopes against which a complaint of rebuilder about release
	// is checked. It returns [ErrNotFound] until the release's decision is in the published
	// log and its embargo, the time during which its digests are secret, is over. The
	// embargo can outlast the decision, because a decision that the witnesses saw too late
	// leads to another attempt.
	Disputed(ctx context.Context, release attest.Digest, rebuilder string) (*Disputed, error)
	// Complain stores c with its log entry, and returns its digest. If a complaint about
	// the same decision and statement is already stored, it stores nothing, and returns the
	// digest of that complaint with created set to false.
	Complain(ctx context.Context, c Complaint, entry Entry) (stored attest.Digest, created bool, err error)

	// Agents.
	//
	// An agent is a process of a rebuilder. It may lose its files between runs, for example
	// if it runs the command "once" on a schedule. Such an agent deposits an encrypted copy
	// of its statement, so that a later run does not sign a second, different statement
	// about the same release.

	// Deposit stores the encrypted statement in d, unless d has none or the rebuilder
	// already has a deposit for the release. It returns the deposit that is then stored. If
	// the rebuilder has already sent a final statement (any but an infrastructure or fetch
	// failure), Deposit stores nothing and returns only Answered.
	//
	// It returns [ErrNotFound] if the release is unknown, is long past its deadline, or
	// does not invite rebuilder.
	Deposit(ctx context.Context, rebuilder string, d bus.Deposit) (bus.Deposited, error)
	// NoteSchedule records that a scheduled agent of rebuilder is running now, and will run
	// again after the duration next.
	NoteSchedule(ctx context.Context, rebuilder string, next time.Duration) error
	// NoteWork stores the heartbeat of one process of rebuilder, replacing its previous
	// one.
	NoteWork(ctx context.Context, rebuilder string, w bus.Working) error

	// Deciding releases.

	// EvaluateDue reads up to limit due releases under their locks, calls judge
	// for each, and applies its transitions, all in one transaction. It returns
	// how many there were. judge has no side effects. The names of a closing
	// release's artifacts are reserved for its suite and source; if a name has
	// another content or source there, the release goes to Conflict instead.
	EvaluateDue(ctx context.Context, limit int, judge func(Case, attest.Time) Transition) (n int, err error)
	// Reword calls judge for up to limit releases that got statements after their
	// votes were closed or they ended, as of that time, and writes down its
	// explanation and views. No state changes. It returns how many there were.
	Reword(ctx context.Context, limit int, judge func(Case, attest.Time) Transition) (n int, err error)
	// ClaimUndecided leases closed releases for the signer, until they are decided
	// or their lease ends.
	ClaimUndecided(ctx context.Context, limit int, lease time.Duration) ([]Undecided, error)
	// Decide stores decisions and their log entries. Those whose fence is old,
	// or whose release was withdrawn, are left out and their ids returned.
	Decide(ctx context.Context, d []Decision) (refused []attest.Digest, err error)
	// Postpone moves the end of a lease, and shows the reason until the next try. An empty reason keeps the last one.
	Postpone(ctx context.Context, release attest.Digest, fence int64, reason string, again time.Time) error
	// Expire ends a leased release without a decision. With retry, its next attempt follows.
	Expire(ctx context.Context, release attest.Digest, fence int64, reason string, kind policy.ReasonKind, retry bool) error

	// Signing releases.

	// ClaimJobs leases signing jobs of logged releases, one per release at a time.
	ClaimJobs(ctx context.Context, limit int, lease time.Duration) ([]Job, error)
	// Parts returns what a decided release's evidence bundle is made of, beside
	// what its job holds.
	Parts(ctx context.Context, release attest.Digest) (*Parts, error)
	// DecisionByDigest returns a decision that is in the log; ErrNotFound if none is.
	DecisionByDigest(ctx context.Context, digest attest.Digest) (LoggedDecision, error)
	// FinishJob stores signatures, their statement and its log entry, and the
	// evidence; the release is Signed when its last certificate has signed.
	FinishJob(ctx context.Context, m Made) error
	// RetryJob moves the end of a lease, and notes why there are no signatures yet,
	// unless reason is empty.
	RetryJob(ctx context.Context, j Job, reason string, again time.Time) error
	// RefuseJob ends a logged release that will not be signed. If its policy has been superseded,
	// its request gets another attempt. ErrFenced if the lease was lost.
	RefuseJob(ctx context.Context, j Job, reason string) error

	// Evidence without signatures.
	//
	// These methods are the outbox of decisions whose evidence must be published without
	// signatures, so that anybody can evaluate every decision again. No other work waits
	// for it.

	// ClaimUnsigned leases up to limit decisions without evidence that have been in the
	// published log for at least minAge, longest due first. The leases need no
	// fencing, because two replicas build the same bundle.
	ClaimUnsigned(ctx context.Context, minAge time.Duration, limit int, lease time.Duration) ([]Unsigned, error)
	// StoreUnsigned stores bundle as the evidence of release, and removes the release from
	// the outbox. It keeps existing evidence, so that a published signature never
	// disappears.
	StoreUnsigned(ctx context.Context, release attest.Digest, bundle []byte) error

	// Delivery of artifacts.
	//
	// The store keeps copies of artifacts on their way from rebuilders to publishers. A
	// publisher requests the artifacts of a signed release. Rebuilders poll for such
	// requests and upload the files in pieces, and the publisher then downloads them.

	// RequestArtifacts records that a publisher is waiting for those artifacts in q that
	// are not stored yet, and returns their state. The request lapses unless it is
	// repeated. Nothing is recorded if the artifacts exceed limit bytes in total, if the
	// release is not signed, or if it has a withdrawn file; the result shows which. It
	// returns [ErrNotFound] if the release is unknown.
	RequestArtifacts(ctx context.Context, q bus.DeliveryRequest, limit int64) (DeliveryState, error)
	// RequestedReleases returns up to [bus.MaxReleasesAsked] releases whose artifacts a
	// publisher has recently requested.
	RequestedReleases(ctx context.Context) ([]attest.Digest, error)
	// NextUpload returns the piece that o.Rebuilder should upload next, or nil if none is
	// needed. Until the decision is in the log, the result must not depend on other
	// rebuilders' votes or uploads, because it would reveal what they have built. It
	// returns [ErrQuota] if the upload would exceed o.Quota.
	NextUpload(ctx context.Context, o Offered) (*bus.ArtifactPiece, error)
	// StoreArtifactPiece stores the next piece of an upload that NextUpload has started,
	// and ignores a piece that it already has. It returns [ErrNotFound] for any other
	// piece, or if another copy of the agreed file is complete. After the last piece it
	// verifies the file's digest. On a mismatch, it deletes the pieces and sets wrong.
	StoreArtifactPiece(ctx context.Context, rebuilder string, p bus.BuildPiece) (wrong bool, err error)
	// ArtifactPiece returns a piece of an artifact of a signed release. It returns
	// [ErrNotFound] if the artifact is not stored or is withdrawn.
	ArtifactPiece(ctx context.Context, p bus.ArtifactPiece) ([]byte, error)
	// DropCopies deletes the copies that have expired or are no longer needed. Among the
	// other agreed copies it keeps the most recently used: up to limit bytes for releases
	// from Git, and another limit bytes for all other releases.
	DropCopies(ctx context.Context, limit int64) error

	// Explaining why builds differ.
	//
	// The store keeps logs, outputs and comparisons. It neither requests nor accepts a file
	// of a release before the release's embargo is over.
	//
	// The methods are used in this order:
	//
	//   - A rebuilder polls for files to upload. The coordinator updates the lists of wanted
	//     files (Unexplained, WantFiles), and assigns files to it (WantedFrom).
	//   - The rebuilder uploads a file (StoreBuildPiece), or reports that it cannot
	//     (NoteMissingFile).
	//   - Once both files of a pair are stored, a rebuilder compares them (ClaimComparison,
	//     FinishComparison).

	// Unexplained returns those of releases whose embargo is over, whose builds differ or
	// failed, and whose list of wanted files is missing or out of date. Only Release and
	// Statements are set in the results.
	Unexplained(ctx context.Context, releases []attest.Digest) ([]Explanation, error)
	// WantFiles records the files and comparisons in x as wanted. It skips files that would
	// take the release above perRelease bytes. If the files of all releases then exceed
	// total bytes, it deletes the oldest.
	WantFiles(ctx context.Context, x Explanation, perRelease, total int64) error
	// WantedFrom returns a batch of the files of releases that rebuilder should
	// upload, and assigns them to it. Unless rebuilder reports a problem, an assigned file
	// is not requested from another rebuilder for an hour.
	WantedFrom(ctx context.Context, rebuilder string, releases []attest.Digest) ([]bus.BuildFile, error)
	// NoteMissingFile records why rebuilder cannot upload a file, and ends the assignment.
	// The file can be assigned to other rebuilders at once, and to this one after a growing
	// pause. It returns [ErrNotFound] if the file is not assigned to rebuilder.
	NoteMissingFile(ctx context.Context, rebuilder string, m bus.MissingFile) error
	// StoreBuildPiece stores a piece of a file. It returns [ErrNotFound] if the file is not
	// assigned to rebuilder. After the last piece it verifies the file's digest. On a
	// mismatch, it deletes the pieces and sets wrong.
	StoreBuildPiece(ctx context.Context, rebuilder string, p bus.BuildPiece) (wrong bool, err error)
	// ClaimComparison leases to rebuilder the comparison that has been due longest and
	// whose two files are stored. It returns [ErrNotFound] if there is none. A comparison
	// is leased at most three times.
	ClaimComparison(ctx context.Context, rebuilder string, lease time.Duration) (*bus.Comparison, error)
	// FinishComparison records the outcome of a comparison, and assigns the upload of its
	// text to rebuilder. It returns [ErrFenced] if rebuilder no longer holds the lease.
	FinishComparison(ctx context.Context, rebuilder string, r bus.ComparisonResult) error

	// Signing indexes.
	//
	// A request is waiting, signed or refused. A waiting request takes two leased steps: the
	// decision, and then the signatures. The methods that accept an [IndexJob] return
	// [ErrFenced] and change nothing if the job's lease was lost.

	// RequestIndex stores n as a waiting request. If some of n.Files are not stored, it
	// returns their digests instead. A refused request starts over. Any other known request
	// keeps its state, but gets the signature of n.Envelope if it is undecided.
	//
	// It returns [ErrQuota] if [MaxWaitingIndexes] requests wait for the same index, and
	// [ErrTooLate] if the request was signed and a later version has been signed since.
	RequestIndex(ctx context.Context, n NewIndex) (missing []attest.Digest, err error)
	// ContinueIndex is like [Store.RequestIndex], but requires that expected is the
	// last signed request for the index. If another request is waiting, or another
	// request was signed last, it does not queue n and returns that request as ahead. It
	// skips this check if n is already waiting or signed. So two publishers cannot both
	// build on the same version of an index.
	ContinueIndex(ctx context.Context, n NewIndex, expected attest.Digest) (missing []attest.Digest, ahead attest.Digest, err error)
	// Index returns the status of the index request with the given digest, or
	// [ErrNotFound].
	Index(ctx context.Context, request attest.Digest) (*bus.IndexStatus, error)
	// IndexEvidence returns the evidence bundle of a signed index, or [ErrNotFound].
	IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, error)
	// LastSignedIndex returns the request digest of the last signed version of an index, or
	// zero if none is signed.
	LastSignedIndex(ctx context.Context, suite, index string) (attest.Digest, error)
	// LastSignedIndexes returns the decision about the last signed version of each index.
	LastSignedIndexes(ctx context.Context) ([]*attest.Envelope, error)
	// NoteUpload records that an index is on its way to its host, or has arrived there. An
	// arrival is never taken back.
	NoteUpload(ctx context.Context, u served.Upload) error
	// HostRecords returns the record of each index whose host a restore has read, or for whose
	// last signed version an upload is noted.
	HostRecords(ctx context.Context) ([]bus.HostRecord, error)
	// IndexSigners returns the fingerprints of the certificates that have signed the index of a decision.
	IndexSigners(ctx context.Context, decision attest.Digest) ([]string, error)
	// VotesOf returns, for each log index in entries, the decision at that index with the
	// votes that it names. An element is empty if the published log has no decision about a
	// release there. The signer needs the votes to check an index after a key was stolen.
	VotesOf(ctx context.Context, entries []int64) ([]bus.DecidedVotes, error)
	// ClaimIndexes leases up to limit requests that are ready for their next step. For each
	// index, only the request that has waited longest is eligible. Each lease lasts for
	// lease, unless RetryIndex extends it.
	ClaimIndexes(ctx context.Context, limit int, lease time.Duration) ([]IndexJob, error)
	// DecideIndex stores d with its log entry, and ends the lease. It returns
	// [ErrSuperseded] if the decision's policy has ended. It returns [ErrTooLate] if d does
	// not name the newest stored decision about the index as its predecessor, because d
	// would then not count.
	DecideIndex(ctx context.Context, j IndexJob, d IndexDecision) error
	// FinishIndex stores the signatures, log entries and evidence in s, and marks the
	// request as signed. DropFiles can then delete the files of older versions of the
	// index. Repeating the call with the same signatures succeeds and changes nothing,
	// although the lease has ended.
	FinishIndex(ctx context.Context, j IndexJob, s SignedIndex) error
	// RetryIndex moves the end of the lease to retryAt, when the request can be claimed
	// again. If redecide is true, the job's decision is discarded, because the log has a
	// newer decision for this index. An empty reason keeps the stored reason.
	RetryIndex(ctx context.Context, j IndexJob, reason string, retryAt time.Time, redecide bool) error
	// EndIndex marks the request as refused with reason and code, and ends the lease. A nil
	// verdict keeps the stored verdict.
	EndIndex(ctx context.Context, j IndexJob, reason string, code bus.Code, verdict *bus.IndexVerdict) error

	// Evidence for the files of a repository.
	//
	// These queries back [bus.ListedAPI]. A publisher uses them to collect the evidence for
	// the files that its repository lists.

	// FileDecisions returns the published decisions in suites to sign files, up to
	// [bus.MaxDecisions] for each file. It leaves out a decision if the file was withdrawn
	// from that release.
	FileDecisions(ctx context.Context, suites []string, files []attest.Digest) ([]bus.FileDecision, error)
	// FileOrigins returns for each of files the first release in suites that has it, and
	// whether it is withdrawn.
	FileOrigins(ctx context.Context, suites []string, files []attest.Digest) ([]bus.FileOrigin, error)
	// ChangedFiles returns the files whose decisions or withdrawals have changed since the
	// log had the size since. It sets All instead if there are too many, or if since is out
	// of range.
	ChangedFiles(ctx context.Context, suites []string, since int64) (bus.Changes, error)
	// Notices returns a page of notices, starting after the position after. A notice is a
	// withdrawal of files, the admins' lifting of a withdrawal, or their exemption of
	// packages from the rules of indexes. Some notices apply to all suites, and the others
	// are selected by suites.
	Notices(ctx context.Context, suites []string, after int64) ([]bus.Notice, error)

	// Offered versions.
	//
	// The store records which package versions the signed indexes list, and so offer to
	// users. The dashboard counts these versions as published.

	// OfferedIndexes returns the indexes that NoteOffered has recorded.
	OfferedIndexes(ctx context.Context) ([]pkgstatus.Index, error)
	// NoteOffered replaces the recorded contents of x with files. suites are the suites
	// whose decisions count for x. It records nothing if x is no longer the last signed
	// version.
	NoteOffered(ctx context.Context, x pkgstatus.Index, suites []string, files []pkgstatus.OfferedFile) error
	// ForgetOffered deletes the recorded contents of x.
	ForgetOffered(ctx context.Context, x pkgstatus.Index) error

	// Undecided files.
	//
	// The store records which index first listed each file that the signer has not decided
	// to sign, such as an exempt package. After a key is stolen, the admins use these
	// records to find the files that the thief brought into a repository.

	// UnreadIndexes returns the decision about the last signed version of each index, if
	// NoteListedFiles has not yet recorded the files of that version.
	UnreadIndexes(ctx context.Context) ([]*attest.Envelope, error)
	// NoteListedFiles records those files of a signed index that have no decision in any of
	// suites. It does nothing if this version of the index, or a later one, is already
	// recorded.
	NoteListedFiles(ctx context.Context, decision attest.Digest, suites []string, files []search.ListedFile) error
	// FilesBroughtIn returns up to limit undecided files that entered a repository
	// through one of the signed indexes or exemptions in origins. They are items of kind
	// [bus.ItemFile], ordered by digest. The page starts after the digest in after.
	FilesBroughtIn(ctx context.Context, origins bus.BroughtBy, after []byte, limit int) ([]search.ItemRow, error)

	// Rollbacks.
	//
	// The record of an index is the history of the files that its signed versions have
	// listed. The admins choose a rollback from this record, and sign a permission for it.

	// UnrecordedIndex returns the decision about the last signed version of an index. It
	// returns nil if no version is signed, or if that version is already recorded.
	UnrecordedIndex(ctx context.Context, name bus.IndexName) (*attest.Envelope, error)
	// RecordIndex adds the signed index of decision to the record, unless it or a later
	// version is already recorded. listed is its content. The record holds an
	// [indexrecord.Span] for each period during which the index listed a file, and starts
	// over if it has missed a signed version. keep is the number of versions of a package
	// that the index is configured to list. It is stored with the spans of the files that
	// this version no longer lists.
	//
	// It returns [ErrTooLate] if a later version has been signed but not recorded.
	RecordIndex(ctx context.Context, decision attest.Digest, listed []*indexrecord.Span, keep int) error
	// ReleaseIndexFiles drops the signed request's references to all files except needed,
	// so that DropFiles can delete them.
	ReleaseIndexFiles(ctx context.Context, request attest.Digest, needed []bus.RepositoryFile) error
	// IndexRecord returns a page of the record.
	IndexRecord(ctx context.Context, q bus.RecordRequest) (bus.RecordPage, error)
	// PermitRollback stores r with its log entry. under is the policy whose admins signed
	// it. It returns [ErrTooLate] if a newer policy is stored, and [ErrExists] if digest is
	// already stored.
	PermitRollback(ctx context.Context, digest attest.Digest, r attest.Rollback, under *policy.Version, entry Entry) error
	// Rollbacks returns the permissions of an index that have not ended, oldest first.
	Rollbacks(ctx context.Context, name bus.IndexName) ([]StoredRollback, error)

	// Exemptions.

	// Exempt stores the admins' approval a, which exempts files from the rules of indexes,
	// with its log entry. policySerial identifies the policy whose admins signed it.
	//
	// It returns [ErrTooLate] if a newer policy is stored, [ErrNewerApproval] if a stored
	// approval supersedes a for one of the files, and [ErrExists] if digest is already
	// stored.
	Exempt(ctx context.Context, digest attest.Digest, a attest.Approval, policySerial uint64, entry Entry) error
	// Exemption returns the period of the newest exemption of file, even if it has ended,
	// or nil if there is none. An exemption is the admins' temporary permission for an
	// index to list a file that its rules would refuse.
	Exemption(ctx context.Context, file attest.Digest) (*attest.Period, error)
	// ExemptNames is like [Store.Exempt] for an exemption by name, and returns the
	// same errors.
	ExemptNames(ctx context.Context, digest attest.Digest, x attest.NameExemption, policySerial uint64, entry Entry) error
	// ExemptIn returns the newest exemption of the package name in each suite, even if it
	// has ended.
	ExemptIn(ctx context.Context, name string) ([]bus.ExemptIn, error)

	// Files and tags that are signed by approval.
	//
	// An approval is waiting, signed or refused. A waiting approval takes two leased steps: the
	// decision, and then the signature. The methods that accept an [ApprovedJob] return
	// [ErrFenced] and change nothing if the job's lease was lost.

	// RequestApproved stores the verified approval a, whose envelope is e, as waiting. If
	// it is already waiting, e and state replace the stored envelope and hash state. A
	// refused approval starts over, and a signed approval is unchanged.
	//
	// It returns an error of kind [bus.KindDenied] if an admin has withdrawn the file, or
	// if an approval of other content holds the tag's name.
	RequestApproved(ctx context.Context, e *attest.Envelope, a attest.SigningApproval, state attest.State) error
	// ApprovedStatus returns the status of the approval with the given digest, or
	// [ErrNotFound].
	ApprovedStatus(ctx context.Context, approval attest.Digest) (*bus.ApprovedStatus, error)
	// ApprovedEvidence returns the evidence bundle of a signed approval, or [ErrNotFound].
	ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, error)
	// ApprovedDecision returns the decision with the given digest and its log index. It
	// returns [ErrNotFound] if the decision is not in the log.
	ApprovedDecision(ctx context.Context, decision attest.Digest) (e *attest.Envelope, logIndex int64, err error)
	// ClaimApproved leases up to limit approvals that are ready for their next step,
	// longest due first. Each lease lasts for lease, unless RetryApproved extends it.
	ClaimApproved(ctx context.Context, limit int, lease time.Duration) ([]ApprovedJob, error)
	// DecideApproved stores d with its log entry, and ends the lease. It returns
	// [ErrSuperseded] if the decision's policy has ended, and denies the same cases as
	// RequestApproved.
	DecideApproved(ctx context.Context, j ApprovedJob, d ApprovedDecision) error
	// RetryApproved moves the end of the lease to retryAt, when the approval can be claimed
	// again. If redecide is true, the job's decision is discarded, so that the signer
	// decides again. An empty reason keeps the stored reason.
	RetryApproved(ctx context.Context, j ApprovedJob, reason string, retryAt time.Time, redecide bool) error
	// RefuseApproved marks the approval as refused, and ends the lease. If the approval was
	// resubmitted with different signatures during the lease, it starts over instead.
	RefuseApproved(ctx context.Context, j ApprovedJob, reason string) error
	// FinishApproved stores the signature in s with its log entry, unless it is already
	// stored. It marks approval as signed, and also the approval that s.Decision is about,
	// which can be an earlier one for the same bytes. It requires no lease, so that a lost
	// lease does not make the HSM sign again. It returns an error of kind [bus.KindDenied]
	// if the file was withdrawn before the signature was stored.
	FinishApproved(ctx context.Context, approval attest.Digest, s SignedApproved) error
	// ShareApproved marks approval as signed with the signature that is stored for
	// decision, which must be about the same bytes. It returns [ErrNotFound] if no such
	// signature is stored.
	ShareApproved(ctx context.Context, approval, decision attest.Digest) error

	// Withdrawals and revocations.
	//
	// A withdrawal stops files from being signed. A lift is an approval with which the
	// admins cancel withdrawals. A revocation ends an OpenPGP key.

	// Withdraw stores a withdrawal with its log entry. From then on no
	// decision and no signature of that release can be stored, and no other release
	// closes with a file that it covers. ErrExists if it stops nothing more.
	Withdraw(ctx context.Context, digest attest.Digest, w attest.Withdrawal, e *attest.Envelope, entry Entry) error
	// WithdrawFile stores an admin's withdrawal of a file with its log entry. It returns
	// [ErrExists] if a withdrawal in force already names the file. Otherwise it returns
	// [ErrTooLate] if this same withdrawal was stored before and has been lifted.
	WithdrawFile(ctx context.Context, w attest.Withdrawal, e *attest.Envelope, entry Entry) error
	// Lift stores approval, which lifts withdrawals, with its log entry. policySerial
	// identifies the policy whose admins signed it.
	//
	// It returns [ErrTooLate] if a newer policy is stored, and [ErrNotFound] if the
	// approval names an unknown withdrawal. It returns [ErrExists] if all are already
	// lifted, unless the approval is new and renews a lift from before the newest policy.
	Lift(ctx context.Context, digest attest.Digest, approval attest.Approval, policySerial uint64, entry Entry) error
	// Withdrawable returns what can be withdrawn or lifted for subject, which is the
	// digest of a file, a release or a withdrawal. The result has the logged releases
	// that contain the file (up to [bus.MaxHolders]), and the withdrawals in force (up to
	// [attest.MaxApproved]). For the digest of a lift, it has the withdrawals that were
	// lifted.
	Withdrawable(ctx context.Context, subject attest.Digest) (*bus.Withdrawable, error)
	// UnpublishedWithdrawal reports whether no published checkpoint covers an admin's withdrawal of
	// files yet, the lifting of a withdrawal, or a revocation.
	UnpublishedWithdrawal(ctx context.Context) (bool, error)
	// LogRevocation stores a verified revocation with its certificate and its log entry. It
	// returns [ErrExists] if the log already has that signature for that certificate.
	LogRevocation(ctx context.Context, certificate *openpgp.Certificate, signature []byte, entry Entry) error
	// WithdrawnSince returns the sorted digests of the files that were withdrawn after the
	// given index decision, and that the next version of the index may not list.
	WithdrawnSince(ctx context.Context, decision attest.Digest) ([]attest.Digest, error)
	// WithdrawalsCovering returns the logged withdrawals that cover any of files, and are not lifted.
	WithdrawalsCovering(ctx context.Context, files []attest.Digest) ([]LoggedWithdrawal, error)
	// RevokedSince returns the sorted fingerprints of the certificates that were revoked
	// after the given index decision.
	RevokedSince(ctx context.Context, decision attest.Digest) ([]string, error)

	// Restoring a backup.
	//
	// A restore loses the entries that were logged after the backup, so it ends the log and
	// begins a new one, the next log. Two kinds of lost entries must stay binding:
	// withdrawals, and the names of signed artifacts, which may not be signed again with
	// other content. They are logged again as "lost items", in a statement of loss.

	// Pause keeps all unfinished requests from getting another attempt, and refuses the
	// waiting index requests that are undecided. serial is that of the policy that begins
	// the next log. Once that policy is stored, Pause does nothing.
	Pause(ctx context.Context, serial uint64) error
	// LoggedLost returns those of ids that belong to lost items which are already logged.
	LoggedLost(ctx context.Context, ids []attest.Digest) ([]attest.Digest, error)
	// AddLost stores lost with the log entry of its statement. It returns [ErrSuperseded]
	// if policySerial is not the serial of the newest policy, because a newer policy may
	// no longer list the statement's author.
	AddLost(ctx context.Context, lost attest.Lost, policySerial uint64, entry Entry) error
	// LostAbout returns one page of the lost items that concern subject, except those
	// that the admins have lifted (canceled). The items are ordered by ID, and start
	// after the ID in after. subject may be an item's ID, a withdrawal's digest or
	// request, a file's SHA-256, or a [lostnames.VersionKey]. An empty page marks the
	// end.
	LostAbout(ctx context.Context, subject, after attest.Digest) (attest.Lost, error)

	// Lists and searches.

	search.ItemIndex

	// LogEntries returns the newest checkpoint, nil if there is none, and
	// entries below it from an index on: at most limit, and at most size bytes of
	// leaves and envelopes unless the first entry alone is larger.
	LogEntries(ctx context.Context, from int64, limit, size int) (note []byte, entries []translog.Entry, err error)
	// Catalogue calls describe for up to limit releases whose embargo has ended, or that
	// have received another build since, and stores the results. It returns the number of
	// releases that it processed.
	Catalogue(ctx context.Context, limit int, describe func(Disclosed) ([]Package, []DifferingFile)) (n int, err error)
	// TidyLists folds the pending changes into the counts of releases, and deletes each
	// [Update] (an event of a release) that is older than maxAge, except the newest.
	TidyLists(ctx context.Context, maxAge time.Duration) error
	// Rank updates the standings and the published versions of the packages whose releases
	// have changed. Each of the two updates handles up to limit releases. n is zero if
	// there was nothing to do, or if another replica is doing the work.
	Rank(ctx context.Context, limit int) (n int, err error)

	// Health.

	// PublishFindings replaces the findings that the dashboard shows.
	PublishFindings(ctx context.Context, findings []health.Finding) error
	// DiskFull reports whether a transaction has failed for lack of disk space within
	// the last minute.
	DiskFull() bool
	// Signing counts the releases whose decisions are logged and that wait for signatures.
	Signing(ctx context.Context) (int, error)
	// Unsignable describes at most limit logged releases whose signatures keep failing
	// or were recently refused.
	Unsignable(ctx context.Context, limit int) (Stuck, error)
	// Suspects returns up to limit releases of suites that ended unsigned with a
	// diagnosis that points at a machine, newest diagnosis first. It ignores diagnoses
	// older than maxAge, releases that are not the newest attempt of their request, and
	// releases that an admin has withdrawn. count includes the releases beyond limit.
	Suspects(ctx context.Context, suites []string, maxAge time.Duration, limit int) (newest []Suspect, count int, err error)
	// Paused counts the requests that wait for an admin after a backup was restored.
	Paused(ctx context.Context) (int, error)
	// Backlog returns the state that determines which request leaves the queue next.
	Backlog(ctx context.Context) (backlog.State, error)
	// Waits describes the steps of releases, indexes and approvals that have been
	// pending for at least minWait. It leaves out the queue, builds, and
	// releases whose signing is being retried.
	Waits(ctx context.Context, minWait time.Duration) ([]health.Wait, error)
	// NoteReport stores the health report of a process.
	NoteReport(ctx context.Context, r health.Report) error
	// Reports returns the last report of each process.
	Reports(ctx context.Context) ([]health.Report, error)
	// Servers probes each database server.
	Servers(ctx context.Context) []health.Server
}

// Rejected is a rejection on its way into the store. Envelope is the sealed
// rejection; nil for a dead letter, which has no rebuilder to answer.
type Rejected struct {
	Subject   string // the bus subject it came on
	Rebuilder string // whose subject that is
	Statement attest.Digest
	Code      attest.RejectionCode
	Reason    string
	Size      int
	Envelope  *attest.Envelope
}

// Equivocation is the proof that one operator voted for two sets in one release.
type Equivocation struct {
	Release  attest.Digest
	Operator string
	First    *attest.Envelope
	Second   *attest.Envelope
}

// Event is a state change.
type Event struct {
	Sequence int64 // unique, not gapless, not in the order of commits
	Release  attest.Digest
	Suite    string
	State    bus.State
	At       attest.Time
}
