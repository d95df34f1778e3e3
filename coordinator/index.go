package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Limits on the uploads and index requests of publishers.
const (
	// MaxUnnamedFiles limits the total size, in bytes, of a publisher's uploads that no
	// request refers to.
	MaxUnnamedFiles = 4 << 30
	// MaxFiles limits the total size of all uploads of a publisher, in bytes. The files of
	// a waiting index request stay until the signer has replied, and the signer may be
	// down. By default, the files of a release stay for weeks.
	MaxFiles = 32 << 30
	// UnnamedFilesStay is how long an upload is kept if no request refers to it.
	UnnamedFilesStay = 24 * time.Hour
	// MaxWaitingIndexes limits the waiting requests for one index. Each of them keeps its
	// files stored.
	MaxWaitingIndexes = 64
)

// errWrongPieces says that the pieces uploaded for a file belong to a different file.
var errWrongPieces = bus.Errorf(bus.KindConflict,
	"the uploaded file does not match its digest and was removed; upload it again, and make sure that it does not change during the upload")

// NewIndex is a verified request to sign a repository index, ready to be stored.
type NewIndex struct {
	Digest   attest.Digest
	Envelope *attest.Envelope
	Request  attest.IndexRequest
	Files    []bus.RepositoryFile // all files that the signer reads for it
}

// IndexJob is a leased index request. It needs the signer's decision or, once that decision
// is in the published log, the signatures.
type IndexJob struct {
	Request   attest.Digest
	Envelope  *attest.Envelope // the request
	Fence     int64            // the lease's fencing token
	Attempts  int              // how often this step was leased, this time included
	Decision  *attest.Envelope // nil if there is no decision yet, or it was discarded
	LogIndex  int64            // the position of Decision in the log
	Overtaken int              // how often its decision was discarded because the log had a newer one for the index
}

// IndexDecision is a signed decision about an index, ready to be stored.
type IndexDecision struct {
	Envelope *attest.Envelope
	Decision attest.IndexDecision
	Entry    Entry
	Verdict  bus.IndexVerdict
	// Expires is when the decision's policy expires. From then on, the store refuses the
	// decision. Zero means never.
	Expires attest.Time
}

// SignedIndex holds the signatures that one certificate made for a logged decision about an
// index. Envelope is the signer's statement about them, and Entry is that statement's log
// entry.
type SignedIndex struct {
	Fingerprint string // of the certificate
	Certificate []byte // binary
	Kinds       []attest.SignatureKind
	Signatures  [][]byte // in the order of Kinds
	Envelope    *attest.Envelope
	Entry       Entry
	Evidence    []byte
	// Second holds the signatures of a second certificate, with the same Kinds, or is nil.
	// Its own Evidence and Second are not set.
	Second *SignedIndex
}

// UploadPiece stores a piece of a file that publisher uploads for a release request or an
// index.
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

// SubmitIndex verifies and stores a request to sign a repository index. The request is not
// stored if files have not been uploaded yet, or if it does not follow the version that
// q.Continues names. The reply then lists those files, or names the request that is ahead.
func (c api) SubmitIndex(ctx context.Context, publisher string, q bus.IndexSubmission) (*bus.IndexSubmitted, *bus.Error) {
	out, err := c.submitIndex(ctx, publisher, q)
	return out, c.publisherBusError(ctx, publisher, err)
}

// CheckIndex returns the signer's verdict on a repository index, without storing the
// request.
func (c api) CheckIndex(ctx context.Context, publisher string, q bus.IndexSubmission) (*bus.IndexSubmitted, *bus.Error) {
	out, err := c.checkIndex(ctx, publisher, q)
	return out, c.publisherBusError(ctx, publisher, err)
}

// admitIndex verifies the request in q, and checks that publisher may submit this index and
// that q.Files includes the index file. It returns the request and the policy's rules for
// the index.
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

// checkListsNamed returns an error if the request's files lack a package list that the
// index needs. The store would delete such a list. But the signer reads it again to check
// the next version of the index, so that version could never be signed. An oversized or
// malformed index passes, because the signer refuses it anyway.
func (c *Coordinator) checkListsNamed(ctx context.Context, rules *policy.Index, index attest.IndexFile, files []bus.RepositoryFile) error {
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
		if !slices.Contains(files, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size}) {
			return bus.Errorf(bus.KindInvalid, "the package list %s is missing from the files of the index", f.Name)
		}
	}
	return nil
}

// checkIndex requests the signer's verdict on an index. It sends one check at a time, so
// that checks leave the signer capacity for signing, and refuses a check if too many are
// waiting.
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

// DownloadPiece returns a piece of a stored file. The signer reads an index's files this
// way, and rebuilders read a release's files.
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

// IndexStatus returns the status of an index request. It first waits up to waitSeconds
// until the index is signed or refused, or the reason for its wait changes.
func (c api) IndexStatus(ctx context.Context, request attest.Digest, waitSeconds int) (*bus.IndexStatus, *bus.Error) {
	var status *bus.IndexStatus
	// await calls the function after each change. It returns early when the function
	// returns "" or a new reason.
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

// IndexEvidence returns the evidence bundle of a signed index.
func (c api) IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, *bus.Error) {
	bundle, err := c.store.IndexEvidence(ctx, request)
	return bundle, toBusError(err)
}

// LastIndex returns the status of the last signed version of an index, or nil if none is
// signed.
func (c api) LastIndex(ctx context.Context, name bus.IndexName) (*bus.IndexStatus, *bus.Error) {
	if attest.CheckName(name.Suite) != nil || attest.CheckName(name.Index) != nil {
		return nil, bus.Errorf(bus.KindInvalid, "no index can have this suite and name")
	}
	request, err := c.store.LastSignedIndex(ctx, name.Suite, name.Index)
	if err != nil || request.IsZero() {
		return nil, toBusError(err)
	}
	return c.IndexStatus(ctx, request, 0)
}

// requestIndex stores n. If base is not nil, n must directly follow the request that base
// names; see [Store.ContinueIndex].
func (c *Coordinator) requestIndex(ctx context.Context, n NewIndex, base *bus.IndexBase) (missing []attest.Digest, ahead attest.Digest, err error) {
	if base == nil {
		missing, err = c.store.RequestIndex(ctx, n)
		return missing, ahead, err
	}
	return c.store.ContinueIndex(ctx, n, base.Request)
}

// DownloadIndexPiece returns a piece of a signed index file, or of one of its package
// lists. Files are transferred in pieces, because a message has a limited size. publisher
// must be allowed to publish that index.
func (c api) DownloadIndexPiece(ctx context.Context, publisher string, p bus.IndexPiece) ([]byte, *bus.Error) {
	err := c.checkIndexDownload(ctx, publisher, p)
	if errors.Is(err, ErrNotFound) {
		err = bus.Errorf(bus.KindNotFound, "the index of request %s is not signed, or a later index has replaced it", p.Request.Short())
	}
	if err != nil {
		return nil, c.publisherBusError(ctx, publisher, err)
	}
	return c.DownloadPiece(ctx, p.PieceOf)
}

// checkIndexDownload returns an error unless publisher may publish the index, and p.File is
// the signed index file or a list that it names. The request's own file list cannot be
// trusted for this: it can name any stored file, including the sources of other publishers.
func (c *Coordinator) checkIndexDownload(ctx context.Context, publisher string, p bus.IndexPiece) error {
	request, err := c.signedIndexRequest(ctx, p.Request)
	if err != nil {
		return err
	}
	_, rules, err := c.trust.Newest().AdmitIndex(publisher, request.Suite, request.Index)
	if err != nil {
		return denial(err)
	}
	index := bus.RepositoryFile{SHA256: request.File.SHA256, Size: request.File.Size}
	if p.File == index {
		return nil
	}
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return err
	}
	lists, err := c.listsOf(ctx, format, index)
	if err != nil {
		return err
	}
	isRequested := func(list repoindex.File) bool { return list.SHA256 == p.File.SHA256 && list.Size == p.File.Size }
	if !slices.ContainsFunc(lists, isRequested) {
		return bus.Errorf(bus.KindDenied, "file %s does not belong to index %s of %s", p.File.SHA256.Short(), request.Index, request.Suite)
	}
	return nil
}

// signedIndexRequest returns the index request with the given digest. It returns
// [ErrNotFound] unless that index is signed.
func (c *Coordinator) signedIndexRequest(ctx context.Context, digest attest.Digest) (attest.IndexRequest, error) {
	data, err := c.store.IndexEvidence(ctx, digest)
	if err != nil {
		return attest.IndexRequest{}, err
	}
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return attest.IndexRequest{}, err
	}
	return attest.ParseIndexRequest(bundle.Request.Payload)
}

// listsOf returns the package lists that a stored index file names. It returns nil if the
// format has the packages in the index file itself.
func (c *Coordinator) listsOf(ctx context.Context, format *indexformat.Format, index bus.RepositoryFile) ([]repoindex.File, error) {
	if format.SelfContained {
		return nil, nil
	}
	text, err := readUploaded(ctx, c.store, index)
	if err != nil {
		return nil, err
	}
	parsed, err := indexfile.Parse(format, text)
	if err != nil {
		return nil, err
	}
	return parsed.Lists, nil
}
