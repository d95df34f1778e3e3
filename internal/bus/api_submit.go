package bus

import (
	"context"
	"io"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// checkTimeout is the timeout of [Conn.CheckIndex].
const checkTimeout = MaxAPITime - 5*time.Second

// SubmitAPI is the interface that a coordinator serves on api.v1.submit.<publisher>.
// Clients use the methods of [Conn] with the same names.
type SubmitAPI interface {
	DeliveryAPI
	RebuiltAPI
	ServedAPI

	// Submit verifies and stores a release request. It is called only with a non-nil
	// q.Request. q.Claim and q.Files are optional.
	Submit(ctx context.Context, publisher string, q SubmitRequest) SubmitReply
	SubmitPolicy(ctx context.Context, publisher string, policy *attest.Envelope) (attest.Digest, *Error)
	SubmitIndex(ctx context.Context, publisher string, q IndexSubmission) (*IndexSubmitted, *Error)
	CheckIndex(ctx context.Context, publisher string, q IndexSubmission) (*IndexSubmitted, *Error)
	// UploadPiece stores a piece of a file. It is called only with a piece that has passed
	// [Piece.Check].
	UploadPiece(ctx context.Context, publisher string, p Piece) *Error
	// DownloadIndexPiece serves [Conn.OpenIndexFile].
	DownloadIndexPiece(ctx context.Context, publisher string, p IndexPiece) ([]byte, *Error)
}

// Dispatch validates q and calls the matching method of api.
func (q SubmitRequest) Dispatch(ctx context.Context, api SubmitAPI, publisher string) (r SubmitReply) {
	r.Error = q.check()
	switch {
	case r.Error != nil:
	case q.Policy != nil:
		r.Policy, r.Error = api.SubmitPolicy(ctx, publisher, q.Policy)
	case q.Index != nil && q.Index.Check:
		r.Index, r.Error = api.CheckIndex(ctx, publisher, *q.Index)
	case q.Index != nil:
		r.Index, r.Error = api.SubmitIndex(ctx, publisher, *q.Index)
	case q.Piece != nil:
		r.Error = api.UploadPiece(ctx, publisher, *q.Piece)
	case q.Deliver != nil:
		r.Delivery, r.Error = api.RequestArtifacts(ctx, *q.Deliver)
	case q.Download != nil:
		r.Data, r.Error = api.DownloadArtifact(ctx, *q.Download)
	case q.Rebuilt != nil:
		r = q.Rebuilt.dispatch(ctx, api, publisher)
	case q.SignedIndex != nil:
		r.Data, r.Error = api.DownloadIndexPiece(ctx, publisher, *q.SignedIndex)
	case q.Upload != nil:
		r.Error = api.ReportUpload(ctx, publisher, *q.Upload)
	case q.Host != nil:
		r.Host, r.Error = api.HostRecord(ctx, publisher, *q.Host)
	default:
		r = api.Submit(ctx, publisher, q)
	}
	return r
}

// check returns an error unless q selects exactly one operation, and stays within that
// operation's limits. Claim, Files and Urgent may only accompany Request.
func (q SubmitRequest) check() *Error {
	fieldsSet := countTrue(q.Request != nil, q.Policy != nil, q.Index != nil, q.Piece != nil, q.Deliver != nil, q.Download != nil, q.Rebuilt != nil, q.SignedIndex != nil,
		q.Upload != nil, q.Host != nil)
	switch {
	case fieldsSet != 1 || (q.Claim != nil || q.Files != nil || q.Urgent) && q.Request == nil:
		return Errorf(KindInvalid, "expected exactly one of: a release request, a policy, a repository index, a piece of a file, a request for artifacts or for a piece of one")
	case q.Piece != nil:
		return q.Piece.Check()
	case q.Deliver != nil:
		return q.Deliver.check()
	case q.Download != nil:
		return q.Download.check()
	case q.SignedIndex != nil && (q.SignedIndex.File.Size > MaxDelivery || q.SignedIndex.length() == 0):
		return Errorf(KindInvalid, "a file of %d bytes has no piece %d that can be downloaded", q.SignedIndex.File.Size, q.SignedIndex.Number)
	}
	return nil
}

// Submit sends a release request on behalf of publisher. Repeating it is safe: if the
// request is already stored and still valid, the reply has its newest release. For a
// request that is still queued, the reply has the request's digest in place of a release
// id.
func (c *Conn) Submit(ctx context.Context, publisher string, q SubmitRequest) (SubmitReply, error) {
	return c.submit(ctx, publisher, requestTimeout, q)
}

// SubmitPolicy sends a signed policy as a publisher, and returns its digest once it is accepted.
func (c *Conn) SubmitPolicy(ctx context.Context, publisher string, policy *attest.Envelope) (attest.Digest, error) {
	r, err := c.submit(ctx, publisher, requestTimeout, SubmitRequest{Policy: policy})
	return r.Policy, err
}

// SubmitIndex requests signatures for a repository index on behalf of publisher. Use
// [Conn.AwaitIndex] to wait for the outcome.
func (c *Conn) SubmitIndex(ctx context.Context, publisher string, q IndexSubmission) (IndexSubmitted, error) {
	q.Check = false
	return c.submitIndex(ctx, publisher, requestTimeout, q)
}

// CheckIndex requests the signer's verdict on an index on behalf of publisher. Its timeout
// is longer than that of [Conn.SubmitIndex], because the signer reads the whole index
// before the reply.
func (c *Conn) CheckIndex(ctx context.Context, publisher string, q IndexSubmission) (IndexSubmitted, error) {
	q.Check = true
	return c.submitIndex(ctx, publisher, checkTimeout, q)
}

// UploadPiece uploads, on behalf of publisher, a piece (a chunk of at most [MaxPiece]
// bytes) of a file that a release request or an index names.
func (c *Conn) UploadPiece(ctx context.Context, publisher string, p Piece) error {
	_, err := c.submit(ctx, publisher, requestTimeout, SubmitRequest{Piece: &p})
	return err
}

// OpenIndexFile returns a reader for f, which is the signed index of request or one of its
// package lists. publisher must be allowed to publish that index. As with [Conn.OpenFile],
// the reader verifies the digest at the end.
//
// The coordinators serve these files until a later index is signed.
func (c *Conn) OpenIndexFile(ctx context.Context, publisher string, request attest.Digest, f RepositoryFile) (io.ReadCloser, error) {
	return openPieces(ctx, f, func(ctx context.Context, p PieceOf) ([]byte, error) {
		r, err := c.submit(ctx, publisher, requestTimeout, SubmitRequest{SignedIndex: &IndexPiece{Request: request, PieceOf: p}})
		if err != nil {
			return nil, err
		}
		if problem := (&Piece{PieceOf: p, Data: r.Data}).Check(); problem != nil {
			return nil, Errorf(KindInternal, "the coordinator's answer is wrong: %v", problem)
		}
		return r.Data, nil
	})
}

func (c *Conn) submitIndex(ctx context.Context, publisher string, timeout time.Duration, q IndexSubmission) (IndexSubmitted, error) {
	r, err := c.submit(ctx, publisher, timeout, SubmitRequest{Index: &q})
	return required(r.Index, err, KindInternal, "the coordinator's answer does not mention the index")
}

func (c *Conn) submit(ctx context.Context, publisher string, timeout time.Duration, q SubmitRequest) (SubmitReply, error) {
	r, err := callRetrying[SubmitReply](ctx, c, submitSubject(publisher), timeout, q)
	return r, replyError(err, r.Error)
}
