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

// resubmitInterval bounds the pause before an index is requested again whose packages are not decided.
const resubmitInterval = 4 * time.Second

// indexRequest is a file that is to be signed as an index.
type indexRequest struct {
	*Client

	index      *Index
	indexName  IndexName
	digest     attest.Digest       // by which its status is asked for
	submission bus.IndexSubmission // without its files

	base           *base               // what the index continues; nil if it may follow any index
	evidenceWriter *evidencedir.Writer // gets the evidence; nil if the index is only checked
	publication    *Publication        // nil if another program has written the index
}

func (c *Client) newIndexRequest(x *Index, as IndexName) (*indexRequest, error) {
	sealed, err := x.request(c.Name, as).Seal(c.Key)
	if err != nil {
		return nil, err
	}
	return &indexRequest{Client: c, index: x, indexName: as, digest: sealed.Digest(), submission: bus.IndexSubmission{Request: sealed}}, nil
}

// forFile returns the request for another file of the same index and repository.
func (q *indexRequest) forFile(x *Index) (*indexRequest, error) {
	next, err := q.newIndexRequest(x, q.indexName)
	if err != nil {
		return nil, err
	}
	next.evidenceWriter = q.evidenceWriter
	next.publication = q.publication
	return next, nil
}

// withAllFiles returns the submission with the files that the signer must read, and those files.
func (q *indexRequest) withAllFiles(ctx context.Context) (bus.IndexSubmission, []File, error) {
	packages, err := q.findNewPackages(ctx)
	if err != nil {
		return bus.IndexSubmission{}, nil, err
	}
	files := slices.Concat(q.index.files, packages)
	submission := q.submission
	submission.Files = filesOf(files)
	return submission, files, nil
}

// uploadAhead uploads the files that the coordinators do not have, and requests no signature. It ignores
// errors, because [indexRequest.send] uploads whatever is still missing, and reports them.
func (q *indexRequest) uploadAhead(ctx context.Context) {
	submission, files, err := q.withAllFiles(ctx)
	if err != nil {
		return
	}
	// As long as a file is missing, as a new index file is, the coordinator does not ask the signer.
	if reply, err := q.Conn.CheckIndex(ctx, q.Name, submission); err == nil {
		_ = q.upload(ctx, selectFiles(files, reply.Missing))
	}
}

// send calls SubmitIndex or CheckIndex of the connection, and uploads the files that the
// coordinators do not have.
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

// check returns what the signer makes of the index. The verdict may come with [ErrRefused].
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

// status returns what is known of the request now; nil if it was never made.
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

// decide requests the signature and returns what became of it. The status comes with the error
// if there is one that says why. With awaitPackages a refusal of packages is not final before the
// deadline; after it the error is both [ErrPending] and [ErrRefused].
func (q *indexRequest) decide(ctx context.Context, awaitPackages bool) (*bus.IndexStatus, error) {
	q.digest = q.submission.Request.Digest()
	began := time.Now()
	for {
		if err := q.submit(ctx); err != nil {
			return nil, err
		}
		status, err := q.await(ctx)
		awaitsAdmins := q.awaitsAdmins(status) && time.Since(began) < statementDelay
		mayChange := awaitPackages || awaitsAdmins
		if !mayChange || !errors.Is(err, ErrRefused) || !refusesPackages(status) { // nothing else changes by waiting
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

func refusesPackages(s *bus.IndexStatus) bool {
	return s != nil && s.Verdict != nil && s.Verdict.Refused > 0
}

// await waits until the request is signed or refused.
func (q *indexRequest) await(ctx context.Context) (*bus.IndexStatus, error) {
	within, cancel := context.WithDeadline(ctx, q.Deadline)
	defer cancel()
	answer, err := q.Conn.AwaitIndex(within, q.digest)
	status := &answer
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		status, err = q.status(ctx) // for the reason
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

// resume is decide for a request that may have been made before. It takes a signature that is
// there, even if later indexes were signed.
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
