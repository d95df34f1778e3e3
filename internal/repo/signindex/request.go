package signindex

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/repo/evidencedir"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

// ResubmitInterval is the pause, before jitter, until an index is requested again after its
// packages were refused.
const ResubmitInterval = 4 * time.Second

// Request is a request to sign one file as an index of the policy.
type Request struct {
	*publisher.Client

	index      *Index
	IndexName  Name
	Digest     attest.Digest       // identifies the request in status queries
	Submission bus.IndexSubmission // without Files, which withAllFiles adds

	Continues      *bus.IndexBase      // the signed index that this one must follow; nil if it may follow any
	EvidenceWriter *evidencedir.Writer // writes the evidence; nil if the index is only checked
	Origin         *Origin             // nil if another program has written the index
	Cache          *Cache              // has the last signed index, for rpm

	isReadable bool // checkReadable has passed
	isResumed  bool // see [Request.ResumeAs]
}

// NewRequest returns the publisher's signed request for x. It sends nothing.
func NewRequest(c *publisher.Client, x *Index, as Name) (*Request, error) {
	envelope, err := x.request(c.Name, as).Seal(c.Key)
	if err != nil {
		return nil, err
	}
	return &Request{Client: c, index: x, IndexName: as, Digest: envelope.Digest(), Submission: bus.IndexSubmission{Request: envelope}, Cache: new(Cache)}, nil
}

// ResumeAs makes [Request.Sign] continue the request with the given digest, with which an
// interrupted run may have submitted the same file. That may be another publisher's request.
func (q *Request) ResumeAs(request attest.Digest) {
	q.Digest = request
	q.isResumed = true
}

// forFile returns the request for another file of the same index and repository. It does
// not inherit q.Continues.
func (q *Request) forFile(x *Index) (*Request, error) {
	next, err := NewRequest(q.Client, x, q.IndexName)
	if err != nil {
		return nil, err
	}
	next.EvidenceWriter = q.EvidenceWriter
	next.Origin = q.Origin
	return next, nil
}

// withAllFiles returns the complete submission, and the local files that it names: the
// index file, its lists, and the packages that the signer must read.
func (q *Request) withAllFiles(ctx context.Context) (bus.IndexSubmission, []publisher.File, error) {
	packages, err := q.findNewPackages(ctx)
	if err != nil {
		return bus.IndexSubmission{}, nil, err
	}
	files := slices.Concat(q.index.files, packages)
	submission := q.Submission
	submission.Files = publisher.RepositoryFilesOf(files)
	return submission, files, nil
}

// UploadAhead uploads the files that the coordinators lack, without requesting a signature.
// It ignores errors, because [Request.send] later uploads whatever is still missing
// and reports any failure.
func (q *Request) UploadAhead(ctx context.Context) {
	submission, files, err := q.withAllFiles(ctx)
	if err != nil {
		return
	}
	// CheckIndex serves here only to learn which files are missing. That is cheap: the
	// coordinator does not involve the signer while a file is missing, as a new index file
	// is.
	if reply, err := q.Conn.CheckIndex(ctx, q.Name, submission); err == nil {
		_ = q.Upload(ctx, publisher.SelectFiles(files, reply.Missing))
	}
}

// send submits the index or, if onlyCheck is true, requests the verdict on it. It uploads the
// files that the coordinators report as missing. If a server refuses the request, the error
// wraps [publisher.ErrRefused].
func (q *Request) send(ctx context.Context, onlyCheck bool) (reply bus.IndexSubmitted, _ error) {
	submission, files, err := q.withAllFiles(ctx)
	if err != nil {
		return reply, err
	}
	for uploads := 0; ; uploads++ {
		if onlyCheck {
			reply, err = q.Conn.CheckIndex(ctx, q.Name, submission)
		} else {
			submission.Continues = q.Continues
			reply, err = q.Conn.SubmitIndex(ctx, q.Name, submission)
		}
		if publisher.IsRefusal(err) {
			return reply, publisher.Refusedf("%v is refused: %w", q.IndexName, err)
		}
		if err != nil || len(reply.Missing) == 0 {
			return reply, publisher.AdviseRetry(err)
		}
		if err := q.UploadMissing(ctx, files, reply.Missing, uploads); err != nil {
			return reply, publisher.AdviseRetry(err)
		}
	}
}

// Check returns the signer's verdict on the index, without requesting a signature. If the
// verdict refuses packages, check returns both the verdict and an error that wraps
// [publisher.ErrRefused].
func (q *Request) Check(ctx context.Context) (*verdict.Verdict, error) {
	reply, err := q.send(ctx, true)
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
func (q *Request) refusedPackagesError(v *verdict.Verdict) error {
	err := publisher.Refusedf("%v is refused: %s must not be listed", q.IndexName, words.Count(v.Refused, "package"))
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
func (q *Request) status(ctx context.Context) (*bus.IndexStatus, error) {
	status, err := q.Conn.IndexStatus(ctx, q.Digest, 0)
	if bus.KindOf(err) == bus.KindNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, publisher.AdviseRetry(err)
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
// If the deadline passes during these retries, the error wraps both [publisher.ErrPending] and
// [publisher.ErrRefused].
func (q *Request) decide(ctx context.Context, awaitPackages bool) (*bus.IndexStatus, error) {
	// The caller may have set q.Digest to another publisher's request. From
	// here on, follow this publisher's own request.
	q.Digest = q.Submission.Request.Digest()
	began := time.Now()
	for {
		if err := q.submit(ctx); err != nil {
			return nil, err
		}
		status, err := q.await(ctx)
		awaitsAdmins := q.awaitsAdmins(status) && time.Since(began) < statementDelay
		mayChange := awaitPackages || awaitsAdmins
		// Only a refusal of packages can change by waiting.
		if !mayChange || !errors.Is(err, publisher.ErrRefused) || !refusesPackages(status) {
			return status, err
		}
		left := time.Until(q.Deadline)
		if left <= 0 {
			return status, publisher.Pendingf("%w", err)
		}
		if awaitsAdmins {
			q.Progress.Wait("the signer has not yet read in the log what the admins signed for the rollback")
		} else {
			q.Progress.Wait(status.Reason)
		}
		if retry.Sleep(ctx, min(retry.Jitter(ResubmitInterval), left)) != nil {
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
// and an error that wraps [publisher.ErrRefused]. At the deadline it returns [publisher.ErrPending].
func (q *Request) await(ctx context.Context) (*bus.IndexStatus, error) {
	deadlineCtx, cancel := context.WithDeadline(ctx, q.Deadline)
	defer cancel()
	answer, err := q.Conn.AwaitIndex(deadlineCtx, q.Digest)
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
		return nil, publisher.Pendingf("%v: %s", q.IndexName, status.Reason)
	case refusesPackages(status):
		return status, q.refusedPackagesError(verdict.Parse(status.Verdict))
	}
	return status, publisher.Refusedf("%v is refused: %w", q.IndexName, refusalOf(status))
}

// resume is like decide, for a request that may have been submitted before. It accepts an
// existing signature even if later indexes have been signed since. If it must submit the
// request, it calls decide with awaitPackages false.
func (q *Request) resume(ctx context.Context) (*bus.IndexStatus, error) {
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

// refusalOf returns the reason and the code of the refused index s as an error.
func refusalOf(s *bus.IndexStatus) error {
	return &bus.Error{Kind: bus.KindDenied, Message: reason.TrimRelayPrefix(s.Reason), Code: s.Code}
}

// submit sends the request to the coordinators, which store it. With q.Continues, they refuse
// to store it while another request for the index is ahead of it. submit then waits for that
// request to end. It tries again if the signer has refused the other request, and otherwise
// returns the error of [ErrOvertaken].
func (q *Request) submit(ctx context.Context) error {
	if q.Origin != nil {
		q.Origin.Site.Announce(ctx, q.IndexName, q.Digest)
	}
	for hasWaited := false; ; hasWaited = true {
		reply, err := q.send(ctx, false)
		if err != nil || reply.Ahead.IsZero() {
			return err
		}
		// Check the deadline here too. Poll does not check it if the request that is ahead
		// has already ended.
		if hasWaited && !time.Now().Before(q.Deadline) {
			return publisher.Pendingf("other runs keep requesting %v first", q.IndexName)
		}
		if err := q.awaitOther(ctx, reply.Ahead); err != nil {
			return err
		}
		if err := CheckIsLast(ctx, q.Client, q.IndexName, q.Continues.Request); err != nil {
			return err
		}
	}
}

// awaitOther waits until another request for the same index is signed or refused.
func (q *Request) awaitOther(ctx context.Context, request attest.Digest) error {
	return q.Poll(ctx, func() (string, error) {
		// The last argument lets the coordinator wait a second for a change.
		other, err := q.Conn.IndexStatus(ctx, request, 1)
		if err != nil || other.State != bus.IndexWaiting {
			return "", publisher.AdviseRetry(err)
		}
		return fmt.Sprintf("another run has requested %v first: %s", q.IndexName, other.Reason), nil
	})
}
