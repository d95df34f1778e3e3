package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
)

// topicQueue names the loop of [Coordinator.openQueued]. [TopicEvaluate] and [TopicEvents]
// wake it, because votes and state changes can make room for another release.
const topicQueue Topic = "queue"

// storeRequest stores s. If s joins the queue, storeRequest advances the queue at once
// instead of waiting for the queue's loop.
//
// If the request already has a release, it returns that as newest. If the request must stay
// in the queue, waits is true. If neither is set, the caller must open the request.
func (c *Coordinator) storeRequest(ctx context.Context, s Submission, quota int, urgent bool) (newest *Release, waits bool, err error) {
	newest, queued, err := c.store.Enqueue(ctx, s, quota, urgent)
	if err != nil || !queued {
		return newest, false, err
	}
	// The request is queued, but there may be room for it now, and then the publisher
	// should get the release in the reply. The request must not overtake others, so dequeue
	// in the usual order until its turn comes, up to openBatch requests.
	for range openBatch {
		next, err := c.dequeue(ctx)
		if err != nil {
			return nil, false, err
		}
		// There is no more room, or the queue is empty.
		if next == nil {
			break
		}
		// It is this request's turn. It has left the queue, and the caller opens it.
		if next.Digest == s.Digest {
			return nil, false, nil
		}
		// Another request was ahead. It has left the queue, so it must be opened here.
		if err := c.openOrAbandon(ctx, *next, 1); err != nil { // openNext retries it
			c.log.WarnContext(ctx, "opening a queued request failed, retrying", slog.Any("request", next.Digest), slog.Any("reason", err))
			break
		}
	}
	// A queue loop or another submission may have dequeued the request meanwhile. Then
	// waits is false and the caller opens it too, but the store keeps only one of the two
	// openings.
	waits, err = c.store.IsQueued(ctx, s.Digest)
	return nil, waits, err
}

// openQueued dequeues requests one at a time and opens attempt 1 of each, until the queue
// is empty or no request has room. A request that the policy no longer admits is ended
// instead of opened.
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

// dequeue removes the next request from the queue and returns it, or returns nil if no
// request can be opened now. The caller must pass the request to
// [Coordinator.openOrAbandon], or open it itself.
func (c *Coordinator) dequeue(ctx context.Context) (*Submission, error) {
	return c.store.Dequeue(ctx, openGracePeriod, func(s backlog.State) (backlog.Head, bool) {
		// This callback runs while the store holds the lock of the queue.
		version := c.trust.Newest()
		// Nothing can be opened without a policy in force, so all requests keep their
		// places.
		if version.InForce(attest.At(time.Now())) != nil {
			return backlog.Head{}, false
		}
		// Next lets suites and publishers take turns. It picks the first request whose
		// publisher is below the usable part of its quota, and for which enough operators
		// have room. It also picks a request that the policy no longer admits, for example
		// because its suite is gone, so that the caller ends it.
		return s.Next(version)
	})
}

// urgentFor handles the query [bus.StatusRequest].UrgentFor, by which a rebuilder learns
// which tasks to build first.
func (c *Coordinator) urgentFor(ctx context.Context, rebuilder string) bus.StatusReply {
	urgent, err := c.store.UrgentFor(ctx, rebuilder)
	return bus.StatusReply{Urgent: urgent, Error: toBusError(err)}
}

// withdrawRequest handles a verified withdrawal whose Release field is the digest of a
// request. That is the only name that a queued request has.
//
// The log accepts withdrawals of releases, but not of requests. So withdrawRequest stops
// the request in the store, and then opens it as a release that is withdrawn from its
// start. The author's command then signs a second withdrawal, of that release, which is
// logged. If the request cannot be opened, it stays stopped without a log entry.
func (c *Coordinator) withdrawRequest(ctx context.Context, w attest.Withdrawal) error {
	s, err := c.store.Request(ctx, w.Release)
	if err != nil {
		return err
	}
	if w.Role == attest.RolePublisher && s.Request.Publisher != w.By {
		return bus.Errorf(bus.KindDenied, "release was requested by another publisher than %q", w.By)
	}
	// Stop the request first, so that the release that is opened below is never built.
	err = c.store.WithdrawRequest(ctx, s.Digest, w.Reason)
	if errors.Is(err, ErrTooLate) {
		return c.alreadyOpenedError(ctx, s.Digest)
	}
	if err != nil {
		return err
	}
	c.log.WarnContext(ctx, "request withdrawn", slog.Any("request", s.Digest), slog.Any("role", w.Role), slog.Any("by", w.By), slog.Any("reason", w.Reason))
	// Create the release that the second withdrawal can name. The request is stopped
	// whether or not that succeeds.
	if c.checkStillAdmitted(s) != nil {
		return nil //nolint:nilerr // no coordinator may open it, and it stays stopped
	}
	if _, _, err := c.openAttempt(ctx, s, 1); err != nil && !errors.Is(err, ErrTooLate) {
		c.log.WarnContext(ctx, "a withdrawn request has no release that the log could show", slog.Any("request", s.Digest), slog.Any("reason", err))
	}
	return nil
}

// alreadyOpenedError returns the error for a withdrawal of a request that came too late. It
// names the release to withdraw instead.
func (c *Coordinator) alreadyOpenedError(ctx context.Context, request attest.Digest) error {
	newest, err := c.reader.NewestOf(ctx, request)
	if err != nil {
		return err
	}
	return bus.Errorf(bus.KindConflict, "this request was opened as release %v; withdraw that release", newest)
}
