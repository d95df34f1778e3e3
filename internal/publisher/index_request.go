package publisher

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher/evidencedir"
	"github.com/reprosign/reprosign/internal/status/verdict"
)

// resubmitInterval is the pause, before jitter, until an index is requested again after its
// packages were refused.
const resubmitInterval = 4 * time.Second

// indexRequest is a request to sign one file as an index of the policy.
type indexRequest struct {
	*Client

	index      *Index
	indexName  IndexName
	digest     attest.Digest       // identifies the request in status queries
	submission bus.IndexSubmission // without Files, which withAllFiles adds

	Base           Base                // the index that this one must follow; nil if it may follow any index
	evidenceWriter *evidencedir.Writer // writes the evidence; nil if the index is only checked
	publication    *Origin             // nil if another program has written the index
	Cache          *Cache              // has the last signed index, for rpm
}

// Base decides which signed index a request may follow.
type Base interface {
	// Accept returns the last signed index, or an error if the request must not follow it.
	Accept(ctx context.Context) (*bus.IndexBase, error)
}

// newIndexRequest returns the publisher's signed request for x. It sends nothing.
func (c *Client) newIndexRequest(x *Index, as IndexName) (*indexRequest, error) {
	envelope, err := x.request(c.Name, as).Seal(c.Key)
	if err != nil {
		return nil, err
	}
	return &indexRequest{Client: c, index: x, indexName: as, digest: envelope.Digest(), submission: bus.IndexSubmission{Request: envelope}, Cache: new(Cache)}, nil
}

// forFile returns the request for another file of the same index and repository. It does
// not inherit q.Base.
func (q *indexRequest) forFile(x *Index) (*indexRequest, error) {
	next, err := q.newIndexRequest(x, q.indexName)
	if err != nil {
		return nil, err
	}
	next.evidenceWriter = q.evidenceWriter
	next.publication = q.publication
	return next, nil
}

// withAllFiles returns the complete submission, and the local files that it names: the
// index file, its lists, and the packages that the signer must read.
func (q *indexRequest) withAllFiles(ctx context.Context) (bus.IndexSubmission, []File, error) {
	packages, err := q.findNewPackages(ctx)
	if err != nil {
		return bus.IndexSubmission{}, nil, err
	}
	files := slices.Concat(q.index.files, packages)
	submission := q.submission
	submission.Files = repositoryFilesOf(files)
	return submission, files, nil
}

// uploadAhead uploads the files that the coordinators lack, without requesting a signature.
// It ignores errors, because [indexRequest.send] later uploads whatever is still missing
// and reports any failure.
func (q *indexRequest) uploadAhead(ctx context.Context) {
	submission, files, err := q.withAllFiles(ctx)
	if err != nil {
		return
	}
	// CheckIndex serves here only to learn which files are missing. That is cheap: the
	// coordinator does not involve the signer while a file is missing, as a new index file
	// is.
	if reply, err := q.Conn.CheckIndex(ctx, q.Name, submission); err == nil {
		_ = q.upload(ctx, selectFiles(files, reply.Missing))
	}
}

// send passes the submission to call, which submits or checks an index, and uploads the
// files that the coordinators report as missing. If a server refuses the request, the error
// wraps [ErrRefused].
func (q *indexRequest) send(ctx context.Context, call func(context.Context, string, bus.IndexSubmission) (bus.IndexSubmitted, error)) (reply bus.IndexSubmitted, err error) {
	submission, files, err := q.withAllFiles(ctx)
	if err != nil {
		return reply, err
	}
	err = q.withFiles(ctx, files, func() ([]attest.Digest, error) {
		reply, err = call(ctx, q.Name, submission)
		if IsRefusal(err) {
			return nil, refusedf("%v is refused: %w", q.indexName, err)
		}
		return reply.Missing, err
	})
	return reply, AdviseRetry(err)
}

// check returns the signer's verdict on the index, without requesting a signature. If the
// verdict refuses packages, check returns both the verdict and an error that wraps
// [ErrRefused].
func (q *indexRequest) check(ctx context.Context) (*verdict.Verdict, error) {
	reply, err := q.send(ctx, q.Conn.CheckIndex)
	if err != nil {
		return nil, err
	}
	v := verdict.Parse(reply.Verdict)
	if v == nil {
		return nil, errors.New("the coordinator answered without a verdict")
	}
	if v.Refused > 0 {
		return v, q.refusedPackagesError(v)
	}
	return v, nil
}

// refusedPackagesError returns the error, with advice, for a verdict that refuses packages.
func (q *indexRequest) refusedPackagesError(v *verdict.Verdict) error {
	err := refusedf("%v is refused: %s must not be listed", q.indexName, words.Count(v.Refused, "package"))
	if packages := q.findPackagesToRollBack(v); len(packages) > 0 {
		return q.adviseRollback(err, packages)
	}
	if file := q.findWithdrawnAdded(v); file != "" {
		return failure.Advise(err, "a withdrawn file cannot be published again; leave out %s and the other files of its release", file)
	}
	return failure.Advise(err, "the line for each refused package says why it is refused, and what to do")
}

// status returns the current status of the request, or nil if the coordinators do not know
// the request.
func (q *indexRequest) status(ctx context.Context) (*bus.IndexStatus, error) {
	status, err := q.Conn.IndexStatus(ctx, q.digest, 0)
	if bus.KindOf(err) == bus.KindNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, AdviseRetry(err)
	}
	return &status, nil
}

// decide submits the request, and waits until it is signed or refused. If the coordinators
// accept the request and the signer refuses it, decide returns its status together with the
// error.
//
// decide resubmits a request whose packages are refused in two cases:
//
//   - awaitPackages is true.
//   - The run goes back to an older version (a rollback), and the signer may not have
//     read the admins' permission yet. This case ends after about statementDelay.
//
// If the deadline passes during these retries, the error wraps both [ErrPending] and
// [ErrRefused].
func (q *indexRequest) decide(ctx context.Context, awaitPackages bool) (*bus.IndexStatus, error) {
	// The caller may have set q.digest to another publisher's request. From
	// here on, follow this publisher's own request.
	q.digest = q.submission.Request.Digest()
	began := time.Now()
	for {
		if err := q.submit(ctx); err != nil {
			return nil, err
		}
		status, err := q.await(ctx)
		awaitsAdmins := q.awaitsAdmins(status) && time.Since(began) < statementDelay
		mayChange := awaitPackages || awaitsAdmins
		// Only a refusal of packages can change by waiting.
		if !mayChange || !errors.Is(err, ErrRefused) || !refusesPackages(status) {
			return status, err
		}
		left := time.Until(q.Deadline)
		if left <= 0 {
			return status, Pendingf("%w", err)
		}
		if awaitsAdmins {
			q.Progress.Wait("the signer has not yet read in the log what the admins signed for the rollback")
		} else {
			q.Progress.Wait(status.Reason)
		}
		if retry.Sleep(ctx, min(retry.Jitter(resubmitInterval), left)) != nil {
			return status, err
		}
	}
}

// refusesPackages reports whether s has a verdict that refuses some packages of the index.
// s may be nil.
func refusesPackages(s *bus.IndexStatus) bool {
	return s != nil && s.Verdict != nil && s.Verdict.Refused > 0
}

// await waits until the request is signed or refused. For a refusal it returns the status
// and an error that wraps [ErrRefused]. At the deadline it returns [ErrPending].
func (q *indexRequest) await(ctx context.Context) (*bus.IndexStatus, error) {
	deadlineCtx, cancel := context.WithDeadline(ctx, q.Deadline)
	defer cancel()
	answer, err := q.Conn.AwaitIndex(deadlineCtx, q.digest)
	status := &answer
	if err != nil && deadlineCtx.Err() != nil && ctx.Err() == nil {
		status, err = q.status(ctx) // The deadline has passed; get the reason for the wait.
	}
	switch {
	case err != nil:
		return nil, err
	case status == nil:
		return nil, errors.New("the coordinator accepted the request, but now reports it as unknown")
	case status.State == bus.IndexSigned:
		return status, nil
	case status.State == bus.IndexWaiting:
		return nil, Pendingf("%v: %s", q.indexName, status.Reason)
	case refusesPackages(status):
		return status, q.refusedPackagesError(verdict.Parse(status.Verdict))
	}
	return status, refusedf("%v is refused: %w", q.indexName, refusalOf(status))
}

// resume is like decide, for a request that may have been submitted before. It accepts an
// existing signature even if later indexes have been signed since. If it must submit the
// request, it calls decide with awaitPackages false.
func (q *indexRequest) resume(ctx context.Context) (*bus.IndexStatus, error) {
	status, err := q.status(ctx)
	switch {
	case err != nil:
		return nil, err
	case status == nil || status.State == bus.IndexRefused:
		return q.decide(ctx, false)
	case status.State == bus.IndexSigned:
		return status, nil
	}
	return q.await(ctx)
}
