package publisher

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/retry"
)

// askAgain bounds the pause before an index is requested again whose packages are not decided.
const askAgain = 4 * time.Second

// whoAsked begins a refusal that a coordinator passes on from the signer.
var whoAsked = regexp.MustCompile(`^(asking [^:]+: )+`)

// request is a file that is to be signed as an index.
type request struct {
	*Client

	index      *Index
	as         Name
	digest     attest.Digest // by which its status is asked for
	submission bus.IndexSubmission
}

func (c *Client) newRequest(x *Index, as Name) (*request, error) {
	sealed, err := x.request(c.Name, as).Seal(c.Key)
	if err != nil {
		return nil, err
	}
	return &request{c, x, as, sealed.Digest(), bus.IndexSubmission{Request: sealed, Files: filesOf(x.files)}}, nil
}

// ask asks about the index, and sends the files that the coordinators miss.
func (q *request) ask(ctx context.Context, ask func() (*bus.IndexSubmitted, error)) (reply *bus.IndexSubmitted, err error) {
	err = q.withFiles(ctx, q.index.files, func() ([]attest.Digest, error) {
		reply, err = ask()
		switch kind := bus.KindOf(err); {
		case bus.Answered(err) && (kind == bus.KindDenied || kind == bus.KindInvalid || kind == bus.KindConflict):
			return nil, problemf(ErrRefused, "%v is refused: %w", q.as, err)
		case err != nil:
			return nil, err
		case reply == nil:
			return nil, errors.New("the coordinator answered about something else")
		}
		return reply.Missing, nil
	})
	return reply, away(err)
}

// away adds what a publisher can do if a server did not answer in time.
func away(err error) error {
	if bus.KindOf(err) != bus.KindUnavailable {
		return err
	}
	return problemf(nil, "%w", err).advise("it is safe to run the command again; --timeout sets how long it tries")
}

// check returns what the signer makes of the index. The verdict may come with [ErrRefused].
func (q *request) check(ctx context.Context) (*bus.IndexVerdict, error) {
	reply, err := q.ask(ctx, func() (*bus.IndexSubmitted, error) {
		r, err := q.Conn.CheckIndex(ctx, q.Name, q.submission)
		return &r, err
	})
	switch {
	case err != nil:
		return nil, err
	case reply.Verdict == nil:
		return nil, errors.New("the coordinator answered without a verdict")
	case reply.Verdict.Refused > 0:
		return reply.Verdict, q.listsRefused(reply.Verdict)
	}
	return reply.Verdict, nil
}

func (q *request) listsRefused(v *bus.IndexVerdict) error {
	packages := "1 package"
	if v.Refused != 1 {
		packages = fmt.Sprintf("%d packages", v.Refused)
	}
	return problemf(ErrRefused, "%v is refused: %s must not be listed", q.as, packages).
		advise("the line of each refused package says why, and what to do")
}

// status returns what is known of the request now; nil if it was never made.
func (q *request) status(ctx context.Context) (*bus.IndexStatus, error) {
	reply, err := q.Conn.Status(ctx, bus.StatusRequest{Index: q.digest})
	if bus.KindOf(err) == bus.KindNotFound {
		return nil, nil
	}
	return reply.Index, away(err)
}

// decide requests the signature and returns what became of it. The status comes with the error
// if there is one that says why. With awaitPackages a refusal of packages is not final before the
// deadline; after it the error is both [ErrPending] and [ErrRefused].
func (q *request) decide(ctx context.Context, awaitPackages bool) (*bus.IndexStatus, error) {
	q.digest = q.submission.Request.Digest()
	for {
		if _, err := q.ask(ctx, func() (*bus.IndexSubmitted, error) {
			r, err := q.Conn.Submit(ctx, q.Name, bus.SubmitRequest{Index: &q.submission})
			return r.Index, err
		}); err != nil {
			return nil, err
		}
		status, err := q.await(ctx)
		if !awaitPackages || !errors.Is(err, ErrRefused) || !refusesPackages(status) { // nothing else changes by waiting
			return status, err
		}
		left := time.Until(q.Deadline)
		if left <= 0 {
			return status, pending("%w", err)
		}
		q.waiting(status.Reason)
		if retry.Sleep(ctx, min(retry.Jitter(askAgain), left)) != nil {
			return status, err
		}
	}
}

func refusesPackages(s *bus.IndexStatus) bool {
	return s != nil && s.Verdict != nil && s.Verdict.Refused > 0
}

// await waits until the request is signed or refused.
func (q *request) await(ctx context.Context) (*bus.IndexStatus, error) {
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
		return nil, errors.New("the coordinator does not know the request that it has accepted")
	case status.State == bus.IndexSigned:
		return status, nil
	case status.State == bus.IndexWaiting:
		return nil, pending("%v: %s", q.as, status.Reason)
	case refusesPackages(status):
		return status, q.listsRefused(status.Verdict)
	}
	return status, problemf(ErrRefused, "%v is refused: %s", q.as, whoAsked.ReplaceAllString(status.Reason, ""))
}

// resume is decide for a request that may have been made before. It takes a signature that is
// there, even if later indexes were signed.
func (q *request) resume(ctx context.Context) (*bus.IndexStatus, error) {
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
