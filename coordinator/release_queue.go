package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/backlog"
)

// topicQueue is the loop that opens queued requests. Votes and verdicts wake it, since they make room.
const topicQueue Topic = "queue"

// queueStore is the part of a [Store] that keeps the queue. Package store documents the methods.
type queueStore interface {
	Enqueue(ctx context.Context, s Submission, quota int, urgent bool) (newest *Release, queued bool, err error)
	IsQueued(ctx context.Context, request attest.Digest) (bool, error)
	Dequeue(ctx context.Context, fresh time.Duration, choose func(backlog.State) (backlog.Head, bool)) (*Submission, error)
	UrgentFor(ctx context.Context, rebuilder string) ([]attest.Digest, error)
	Request(ctx context.Context, request attest.Digest) (Submission, error)
	WithdrawRequest(ctx context.Context, request attest.Digest, reason string) error
}

// storeRequest stores a request, and reports whether it has to wait in the queue. If it returns
// neither that nor a release, the caller opens the request.
func (c *Coordinator) storeRequest(ctx context.Context, s Submission, quota int, urgent bool) (newest *Release, waits bool, err error) {
	newest, queued, err := c.store.Enqueue(ctx, s, quota, urgent)
	if err != nil || !queued {
		return newest, false, err
	}
	// If there is room, the publisher gets the release in the reply.
	for range openBatch {
		next, err := c.dequeue(ctx)
		if err != nil {
			return nil, false, err
		}
		if next == nil {
			break
		}
		if next.Digest == s.Digest {
			return nil, false, nil
		}
		if err := c.openOrAbandon(ctx, *next, 1); err != nil { // the retry loop opens it
			c.log.WarnContext(ctx, "opening a queued request failed, retrying", slog.Any("request", next.Digest), slog.Any("reason", err))
			break
		}
	}
	waits, err = c.store.IsQueued(ctx, s.Digest)
	return nil, waits, err
}

// openQueued opens requests of the queue for as long as there is room.
func (c *Coordinator) openQueued(ctx context.Context) error {
	for {
		next, err := c.dequeue(ctx)
		if err != nil || next == nil {
			return err
		}
		if err := c.openOrAbandon(ctx, *next, 1); err != nil {
			return err
		}
	}
}

// dequeue takes nothing while the policy is not in force, because nothing could be opened.
func (c *Coordinator) dequeue(ctx context.Context) (*Submission, error) {
	return c.store.Dequeue(ctx, openGracePeriod, func(s backlog.State) (backlog.Head, bool) {
		version := c.trust.Newest()
		if version.InForce(attest.At(time.Now())) != nil {
			return backlog.Head{}, false
		}
		return s.Next(version)
	})
}

// urgentFor answers [bus.StatusRequest].UrgentFor.
func (c *Coordinator) urgentFor(ctx context.Context, rebuilder string) bus.StatusReply {
	urgent, err := c.store.UrgentFor(ctx, rebuilder)
	return bus.StatusReply{Urgent: urgent, Error: toBusError(err)}
}

// withdrawRequest takes a withdrawal that names a request in place of a release, and stops the
// request. The log takes only withdrawals of releases. So a queued request is opened as a release
// that is withdrawn from its start, and the author's command then signs a withdrawal of that release.
func (c *Coordinator) withdrawRequest(ctx context.Context, w attest.Withdrawal) error {
	s, err := c.store.Request(ctx, w.Release)
	if err != nil {
		return err
	}
	if w.Role == attest.RolePublisher && s.Request.Publisher != w.By {
		return bus.Errorf(bus.KindDenied, "release was requested by another publisher than %q", w.By)
	}
	err = c.store.WithdrawRequest(ctx, s.Digest, w.Reason)
	if errors.Is(err, ErrTooLate) {
		return c.alreadyOpenedError(ctx, s.Digest)
	}
	if err != nil {
		return err
	}
	c.log.WarnContext(ctx, "request withdrawn", slog.Any("request", s.Digest), slog.Any("role", w.Role), slog.Any("by", w.By), slog.Any("reason", w.Reason))
	if c.checkStillAdmitted(s) != nil {
		return nil //nolint:nilerr // no coordinator may open it, and it stays stopped
	}
	if _, _, err := c.openAttempt(ctx, s, 1); err != nil && !errors.Is(err, ErrTooLate) {
		c.log.WarnContext(ctx, "a withdrawn request has no release that the log could show", slog.Any("request", s.Digest), slog.Any("reason", err))
	}
	return nil
}

// alreadyOpenedError returns the refusal of a withdrawal that names a request too late.
func (c *Coordinator) alreadyOpenedError(ctx context.Context, request attest.Digest) error {
	newest, err := c.reader.NewestOf(ctx, request)
	if err != nil {
		return err
	}
	return bus.Errorf(bus.KindConflict, "this request was opened as release %v; withdraw that release", newest)
}
