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

// topicQueue names the loop of [Coordinator.openQueued]. [TopicEvaluate] and [TopicEvents]
// wake it, because votes and state changes can make room for another release.
const topicQueue Topic = "queue"

// queueStore is the part of a [Store] that keeps the queue of release requests.
//
// A mass rebuild submits more requests than the rebuilders can build within one deadline.
// So a request waits in the queue, without a release or a deadline, until the rebuilders
// and the publisher's quota have room. It then leaves the queue in two steps: Dequeue
// removes it, and the caller opens its release. If the caller fails in between,
// [Coordinator.openNext] opens it.
type queueStore interface {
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
}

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
