package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexfile"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// Bounds of what publishers may leave here.
const (
	// MaxUnnamedFiles bounds the files of one publisher that no request names, in bytes.
	MaxUnnamedFiles = 4 << 30
	// MaxFiles bounds all files of one publisher, in bytes. The files of a waiting request stay until
	// the signer has answered, and the signer may be away. The files of a release stay for weeks.
	MaxFiles = 32 << 30
	// UnnamedFilesStay is how long such a file waits for a request.
	UnnamedFilesStay = 24 * time.Hour
	// MaxWaitingIndexes bounds the requests for one index that wait, each with its files.
	MaxWaitingIndexes = 64
)

// errWrongPieces says that the pieces uploaded for a file belong to a different file.
var errWrongPieces = bus.Errorf(bus.KindConflict,
	"the uploaded file does not match its digest and was removed; upload it again, and make sure that it does not change during the upload")

// NewIndex is a verified request for a repository index on its way into the store.
type NewIndex struct {
	Digest   attest.Digest
	Envelope *attest.Envelope
	Request  attest.IndexRequest
	Files    []bus.RepositoryFile // all that the signer reads
}

// IndexJob is a requested index that waits for the signer: for a decision or, once
// the published log shows one, for the signatures.
type IndexJob struct {
	Request   attest.Digest
	Envelope  *attest.Envelope // the request
	Fence     int64            // the lease's number
	Attempts  int              // how often this step was leased, this time included
	Decision  *attest.Envelope // nil if there is none, or no longer
	LogIndex  int64            // of the decision
	Overtaken int              // decisions about it that others came before
}

// IndexDecision is a sealed decision about an index on its way into the store.
type IndexDecision struct {
	Envelope *attest.Envelope
	Decision attest.IndexDecision
	Entry    Entry
	Verdict  bus.IndexVerdict
	// Expires is when the decision's policy expires; it is not stored from then on. Zero means never.
	Expires attest.Time
}

// SignedIndex is what the signer made of a logged decision about an index.
type SignedIndex struct {
	Fingerprint string // of the certificate
	Certificate []byte // binary
	Kinds       []attest.SignatureKind
	Signatures  [][]byte // in the order of Kinds
	Envelope    *attest.Envelope
	Entry       Entry
	Evidence    []byte
	// Second is what another certificate has signed, with the same Kinds; nil if only one has.
	// It has neither Evidence nor a Second of its own.
	Second *SignedIndex
}

// IndexStore is the memory of repository indexes. It is part of a [Store].
type IndexStore interface {
	recordStore
	undecidedStore

	// StorePiece keeps a piece of a file, which may be there already, and compares the
	// file with its digest once it is whole. If it is wrong, it goes. ErrQuota if the
	// publisher has too many files here, or too many that no request names.
	StorePiece(ctx context.Context, publisher string, p bus.Piece) (wrong bool, err error)
	// Piece returns a piece of a file; ErrNotFound if it is not there.
	Piece(ctx context.Context, p bus.PieceOf) ([]byte, error)
	// MissingFiles returns those that are not there whole.
	MissingFiles(ctx context.Context, files []bus.RepositoryFile) ([]attest.Digest, error)
	// EarlierFiles returns the files of the newest request of the same publisher for the
	// same release that has these sources among them; none if there is none.
	EarlierFiles(ctx context.Context, r attest.Request, sources []attest.Source) ([]bus.RepositoryFile, error)

	// RequestIndex stores a request, unless files are missing, which it returns. One
	// that was refused before waits again; any other that is there stays as it is,
	// except that an undecided one gets the new signature.
	// ErrQuota if too many wait for the same index, ErrTooLate if it was signed and a later
	// one was signed too.
	RequestIndex(ctx context.Context, n NewIndex) (missing []attest.Digest, err error)
	// Index returns what is known of a request.
	Index(ctx context.Context, request attest.Digest) (*bus.IndexStatus, error)
	// IndexEvidence returns the evidence bundle of a signed index.
	IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, error)

	// VotesOf returns the decision at each of some entries of the published log, with the votes that it
	// names. The signer needs them for an index after the theft of a key.
	VotesOf(ctx context.Context, entries []int64) ([]bus.DecidedVotes, error)

	// UnpublishedPolicy returns the serial of the newest policy if no published checkpoint
	// covers it yet, else 0.
	UnpublishedPolicy(ctx context.Context) (uint64, error)

	// ClaimIndexes leases requests for the signer: of each index the one that has
	// waited longest. The methods below end a lease; ErrFenced if it was lost before.
	ClaimIndexes(ctx context.Context, limit int, lease time.Duration) ([]IndexJob, error)
	// DecideIndex stores a decision with its log entry. ErrTooLate if it does not follow
	// on the newest one about the index, so that it would not count.
	DecideIndex(ctx context.Context, j IndexJob, d IndexDecision) error
	// FinishIndex stores the signatures, with the log entry of the statement about them.
	FinishIndex(ctx context.Context, j IndexJob, s SignedIndex) error
	// RetryIndex has the signer asked again at a time; with anew for another decision,
	// since a later one about the index is in the log. An empty reason keeps the last one.
	RetryIndex(ctx context.Context, j IndexJob, reason string, retryAt time.Time, redecide bool) error
	// EndIndex ends a request that will not be signed.
	EndIndex(ctx context.Context, j IndexJob, reason string, code bus.Code, verdict *bus.IndexVerdict) error
	// DropFiles removes the files that nobody needs any more. The signer needs the files of waiting requests, of
	// the newest signed index, and of whatever was decided after that index. Agents need the files of releases.
	DropFiles(ctx context.Context) error

	// Exempt stores that the admins exempted files from the rules of indexes, like Lift.
	Exempt(ctx context.Context, digest attest.Digest, a attest.Approval, policy uint64, entry Entry) error
}

// UploadPiece takes a piece of a file from a publisher, for a release request or an index.
func (c api) UploadPiece(ctx context.Context, publisher string, p bus.Piece) *bus.Error {
	return c.publisherBusError(ctx, publisher, c.storePiece(ctx, publisher, p))
}

func (c *Coordinator) storePiece(ctx context.Context, publisher string, p bus.Piece) error {
	if _, err := c.trust.Newest().Publisher(publisher); err != nil {
		return err
	}
	wrong, err := c.store.StorePiece(ctx, publisher, p)
	if errors.Is(err, ErrQuota) {
		return bus.Errorf(bus.KindDenied, "upload quota exceeded: %d GiB of uploads belong to no request, or %d GiB are stored in total; submit their requests, or wait: "+
			"uploads without a request are removed after a day, an index's files when the signer has answered, and a release's files after its suite's keep_packages",
			MaxUnnamedFiles>>30, MaxFiles>>30)
	}
	if wrong {
		return errWrongPieces
	}
	return err
}

// SubmitIndex takes a request to sign a repository index.
func (c api) SubmitIndex(ctx context.Context, publisher string, q bus.IndexSubmission) (*bus.IndexSubmitted, *bus.Error) {
	out, err := c.submitIndex(ctx, publisher, q)
	return out, c.publisherBusError(ctx, publisher, err)
}

// CheckIndex answers with the signer's verdict on a repository index, and stores nothing.
func (c api) CheckIndex(ctx context.Context, publisher string, q bus.IndexSubmission) (*bus.IndexSubmitted, *bus.Error) {
	out, err := c.checkIndex(ctx, publisher, q)
	return out, c.publisherBusError(ctx, publisher, err)
}

// admitIndex verifies that a publisher may submit an index, and that the list of files has it.
func (c *Coordinator) admitIndex(ctx context.Context, publisher string, q bus.IndexSubmission) (attest.IndexRequest, *policy.Index, error) {
	none := attest.IndexRequest{}
	if err := c.refreshPolicies(ctx); err != nil { // the publisher may have the newest policy from another replica
		return none, nil, err
	}
	version := c.trust.Newest()
	request, err := attest.OpenIndexRequest(q.Request, version.PublisherKey)
	if errors.Is(err, attest.ErrBadSignature) {
		return none, nil, &bus.Error{Kind: bus.KindDenied, Message: err.Error(), Code: bus.CodeWrongKey}
	}
	if err != nil {
		return none, nil, err
	}
	if request.Publisher != publisher {
		return none, nil, bus.Errorf(bus.KindDenied, "request of publisher %q came on the connection of %q", request.Publisher, publisher)
	}
	_, rules, err := version.AdmitIndex(publisher, request.Suite, request.Index)
	if err != nil {
		return none, nil, denial(err)
	}
	if n := len(q.Files); n > bus.MaxRepositoryFiles {
		return none, nil, bus.Errorf(bus.KindInvalid, "%d files belong to index %s of %s, at most %d allowed", n, request.Index, request.Suite, bus.MaxRepositoryFiles)
	}
	if !slices.Contains(q.Files, bus.RepositoryFile{SHA256: request.File.SHA256, Size: request.File.Size}) {
		return none, nil, bus.Errorf(bus.KindInvalid, "the index file itself is missing from the files of index %s of %s", request.Index, request.Suite)
	}
	return request, rules, nil
}

func (c *Coordinator) submitIndex(ctx context.Context, publisher string, q bus.IndexSubmission) (*bus.IndexSubmitted, error) {
	request, rules, err := c.admitIndex(ctx, publisher, q)
	if err != nil {
		return nil, err
	}
	out := &bus.IndexSubmitted{Request: q.Request.Digest()}
	out.Missing, err = c.store.MissingFiles(ctx, q.Files)
	if err != nil || len(out.Missing) > 0 {
		return out, err
	}
	if err := c.checkListsNamed(ctx, rules, request.File, q.Files); err != nil {
		return nil, err
	}
	out.Missing, out.Ahead, err = c.requestIndex(ctx, NewIndex{out.Request, q.Request, request, q.Files}, q.Continues)
	if errors.Is(err, ErrTooLate) {
		err = bus.Errorf(bus.KindDenied, "this is an old version of index %s of %s, and a later one is signed; write the index again", request.Index, request.Suite)
	}
	if errors.Is(err, ErrQuota) {
		err = bus.Errorf(bus.KindDenied, "%d requests for index %s of %s are already waiting; wait until the signer has answered some", MaxWaitingIndexes, request.Index, request.Suite)
	}
	return out, err
}

// checkListsNamed refuses a request that does not name all lists of its index. They would go
// before the signer reads them again for the next one, which could then never be signed.
func (c *Coordinator) checkListsNamed(ctx context.Context, rules *policy.Index, index attest.IndexFile, named []bus.RepositoryFile) error {
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return bus.Errorf(bus.KindInvalid, "%v", err)
	}
	if format.SelfContained || index.Size > format.MaxSize {
		return nil
	}
	text, err := readUploaded(ctx, c.store, bus.RepositoryFile{SHA256: index.SHA256, Size: index.Size})
	if err != nil {
		return err
	}
	parsed, err := indexfile.Parse(format, text)
	if err != nil {
		return nil //nolint:nilerr // the signer refuses it, and says why
	}
	for _, f := range parsed.Needed(rules.MayMiss) {
		if !slices.Contains(named, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size}) {
			return bus.Errorf(bus.KindInvalid, "the package list %s is missing from the files of the index", f.Name)
		}
	}
	return nil
}

// checkIndex asks the signer for a verdict, and leaves it time for signatures.
func (c *Coordinator) checkIndex(ctx context.Context, publisher string, q bus.IndexSubmission) (*bus.IndexSubmitted, error) {
	if _, _, err := c.admitIndex(ctx, publisher, q); err != nil {
		return nil, err
	}
	missing, err := c.store.MissingFiles(ctx, q.Files)
	if err != nil || len(missing) > 0 {
		return &bus.IndexSubmitted{Request: q.Request.Digest(), Missing: missing}, err
	}
	if !c.pendingChecks.TryAcquire(1) {
		return nil, bus.Errorf(bus.KindUnavailable, "%d indexes are already being checked; try again", checksWaiting)
	}
	defer c.pendingChecks.Release(1)
	if err := c.activeCheck.Acquire(ctx, 1); err != nil {
		return nil, bus.Errorf(bus.KindUnavailable, "the signer is checking other indexes; try again")
	}
	defer c.activeCheck.Release(1)
	reply, err := c.callIndexUnlessStolen(ctx, q.Request, c.signer.CheckIndex)
	if err != nil {
		return nil, err
	}
	if reply.Index == nil {
		return nil, errNoVerdict
	}
	return &bus.IndexSubmitted{Request: q.Request.Digest(), Verdict: &reply.Index.Verdict}, nil
}

// DownloadPiece returns a piece of a file. The signer reads an index's files, and agents a release's files.
func (c api) DownloadPiece(ctx context.Context, p bus.PieceOf) ([]byte, *bus.Error) {
	if err := c.readSlots.Acquire(ctx, 1); err != nil {
		return nil, toBusError(err)
	}
	defer c.readSlots.Release(1)
	data, err := c.store.Piece(ctx, p)
	if errors.Is(err, ErrNotFound) {
		err = bus.Errorf(bus.KindNotFound, "file %s is not stored at the coordinators; submit the release or the index that names it again", p.File.SHA256)
	}
	return data, toBusError(err)
}

// IndexStatus answers what is known of a requested index and, if asked to, waits
// until it is signed or refused, or waits for another reason.
func (c api) IndexStatus(ctx context.Context, request attest.Digest, waitSeconds int) (*bus.IndexStatus, *bus.Error) {
	var status *bus.IndexStatus
	err := c.indexes.await(ctx, waitSeconds, func() (waitsFor string, err error) {
		status, err = c.store.Index(ctx, request)
		if errors.Is(err, ErrNotFound) {
			err = bus.Errorf(bus.KindNotFound, "unknown index request %s", request.Short())
		}
		if err != nil || status.State != bus.IndexWaiting {
			return "", err
		}
		status.Reason = c.withDelay(status.Reason)
		return status.Reason, nil
	})
	if err != nil {
		return nil, toBusError(err)
	}
	return status, nil
}

// IndexEvidence answers with the evidence bundle of a signed index.
func (c api) IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, *bus.Error) {
	bundle, err := c.store.IndexEvidence(ctx, request)
	return bundle, toBusError(err)
}
