package bus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// requestTimeout is the default timeout of one attempt of an API request.
	requestTimeout = 20 * time.Second
	// maxPolicyPages limits the replies that [Conn.Policies] collects.
	maxPolicyPages = 16
)

// Policies returns the policies after the serial q.After, oldest first. It fetches all
// pages, and does not verify the policies.
func (c *Conn) Policies(ctx context.Context, q PolicyRequest) (PolicyReply, error) {
	all := PolicyReply{Policies: []*attest.Envelope{}}
	for range maxPolicyPages {
		r, err := callRetrying[PolicyReply](ctx, c, subjectPolicy, requestTimeout, q)
		if err := replyError(err, r.Error); err != nil {
			return r, err
		}
		if slices.Contains(r.Policies, nil) {
			return PolicyReply{}, errors.New("answer contains an empty policy")
		}
		all.Policies = append(all.Policies, r.Policies...)
		if !r.More {
			return all, nil
		}
		if q.After, err = serialAfter(q.After, r.Policies); err != nil {
			return PolicyReply{}, err
		}
	}
	return PolicyReply{}, fmt.Errorf("the policies fill more than %d answers", maxPolicyPages)
}

// serialAfter returns the serial of the last of policies, which is the cursor for the next
// page. It fails unless that serial is greater than the current cursor.
func serialAfter(cursor uint64, policies []*attest.Envelope) (uint64, error) {
	if len(policies) == 0 {
		return 0, errors.New("answer without policies says that there are more")
	}
	last, err := policy.ReadHead(policies[len(policies)-1].Payload) // the policy may have a newer format, so parse only its head
	if err != nil {
		return 0, err
	}
	if last.Serial <= cursor {
		return 0, fmt.Errorf("policies after %d end with policy %d", cursor, last.Serial)
	}
	return last.Serial, nil
}

// AskReceipts requests the receipts for a rebuilder's statements. A receipt is the
// coordinator's signed confirmation that it has stored a statement.
func (c *Conn) AskReceipts(ctx context.Context, rebuilder string, q ReceiptsRequest) (ReceiptsReply, error) {
	r, err := callRetrying[ReceiptsReply](ctx, c, receiptsSubject(rebuilder), requestTimeout, q)
	return r, replyError(err, r.Error)
}

// Complain sends a rebuilder's complaint that a decision has left out its statement,
// together with the proof.
func (c *Conn) Complain(ctx context.Context, rebuilder string, q ComplainRequest) (ComplainReply, error) {
	r, err := callRetrying[ComplainReply](ctx, c, complainSubject(rebuilder), requestTimeout, q)
	return r, replyError(err, r.Error)
}

// replyError returns the error of a call. It returns the transport's error if there is one, and
// otherwise the error in the reply.
func replyError(err error, problem *Error) error {
	if err == nil && problem != nil {
		return problem
	}
	return err
}

// required returns *field, a mandatory field of a reply. If err is not nil, it returns err.
// If field is nil, it returns an error of the given kind, with missing as its message.
func required[T any](field *T, err error, kind Kind, missing string) (zero T, _ error) {
	if err != nil {
		return zero, err
	}
	if field == nil {
		return zero, Errorf(kind, "%s", missing)
	}
	return *field, nil
}

// callOnce sends q on subject and decodes the reply, without applying the retry policy. A
// request for a piece of a file may first wait for room in the connection's [window];
// timeout starts after that wait.
func callOnce[R, Q any](ctx context.Context, c *Conn, subject string, timeout time.Duration, q Q) (reply R, err error) {
	payload, err := encode(q, MaxMessage)
	if err != nil {
		return reply, c.classify(ctx, err, "asking %s", subject)
	}
	release, err := c.window.acquire(ctx, q)
	if err != nil {
		return reply, c.classify(ctx, err, "asking %s", subject)
	}
	defer func() { release(err == nil) }()
	ctx, done := c.cancelOnDenial(ctx, publishing, subject)
	defer done()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	m, err := c.request(ctx, subject, payload)
	if err != nil {
		return reply, c.classify(ctx, err, "asking %s", subject)
	}
	c.metrics.count(sent, subject, len(payload))
	c.metrics.count(received, subject, len(m.Data))
	if m.Header.Get(micro.ErrorCodeHeader) != "" {
		// All reply types have the same error member, so decode only that.
		var p errorReply
		if err := json.Unmarshal(m.Data, &p); err == nil && p.Error != nil {
			return reply, c.classify(ctx, explainRefusal(p.Error, m.Header, subject), "asking %s", subject)
		}
	}
	if err := decodeReply(m.Data, &reply); err != nil {
		return reply, c.classify(ctx, err, "reading the answer of %s", subject)
	}
	return reply, nil
}

// errLost means that a request failed because the connection is down, or broke before the
// reply arrived.
var errLost = errors.New("the connection to NATS was lost")

// retryPolicy determines how long requests are retried. Every request of the API is safe to
// send twice.
type retryPolicy struct {
	timeout time.Duration       // how long each request is retried; from Config.Patience
	onWait  func(reason string) // told why a request is retried; from Config.Waiting, may be nil

	mu    sync.Mutex
	until time.Time     // retries continue at least until this time; set by Conn.RepeatUntil
	lost  chan struct{} // closed when the connection is lost the next time
}

// RepeatUntil makes the connection retry requests until deadline if they fail temporarily:
// the connection is lost, no reply arrives, or the error is of [KindUnavailable] or
// [KindNotReady]. It does not affect the calls that never retry, such as [Conn.Health].
func (c *Conn) RepeatUntil(deadline time.Time) {
	c.retries.mu.Lock()
	defer c.retries.mu.Unlock()
	c.retries.until = deadline
}

// remaining returns how much longer a request may be retried if its first attempt started
// at begun.
func (r *retryPolicy) remaining(begun time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(r.timeout-time.Since(begun), time.Until(r.until))
}

// enabled reports whether a retry timeout or deadline is set.
func (r *retryPolicy) enabled() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.timeout > 0 || !r.until.IsZero()
}

func (r *retryPolicy) notify(reason string) {
	if r.onWait != nil {
		r.onWait(reason)
	}
}

// disconnected closes the channel from nextLoss, which aborts the requests that
// [Conn.request] sent on the lost connection.
func (r *retryPolicy) disconnected() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.lost)
	r.lost = make(chan struct{})
}

// nextLoss returns a channel that is closed when the connection is next lost.
func (r *retryPolicy) nextLoss() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost
}

// callRetrying is callOnce with the connection's retry policy. timeout applies to each
// attempt.
func callRetrying[R, Q any](ctx context.Context, c *Conn, subject string, timeout time.Duration, q Q) (R, error) {
	return withRetries(ctx, c, func() (R, error) { return callOnce[R](ctx, c, subject, timeout, q) })
}

// withRetries calls try, and retries it with backoff while it fails with [KindUnavailable]
// or [KindNotReady] and the retry policy has time left.
func withRetries[R any](ctx context.Context, c *Conn, try func() (R, error)) (R, error) {
	pauses := newPauses()
	for begun := time.Now(); ; {
		reply, err := try()
		kind := KindOf(err)
		left := c.retries.remaining(begun)
		// Return after a success or a permanent error. After a temporary error, return too
		// if the retry time is used up, ctx has ended, or the connection is closed for
		// good.
		if kind != KindUnavailable && kind != KindNotReady || left <= 0 || ctx.Err() != nil || c.nc.IsClosed() {
			return reply, err
		}
		c.retries.notify(err.Error())
		if retry.Sleep(ctx, min(pauses.Next(), left)) != nil {
			return reply, err
		}
	}
}

// request sends payload and waits for the reply. It fails with errLost as soon as the
// connection breaks, because NATS loses a request that is in flight and would let the
// caller wait for the whole timeout.
//
// If the connection is already down and retries are enabled, request fails with errLost at
// once. Without retries, it lets the NATS client buffer the request until the connection
// is back.
func (c *Conn) request(ctx context.Context, subject string, payload []byte) (*nats.Msg, error) {
	lost := c.retries.nextLoss()
	if !c.Connected() {
		if c.retries.enabled() { // the retry loop reports the reason and enforces its own deadline
			return nil, errLost
		}
		return c.requestWithFailover(ctx, subject, payload)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-lost:
			cancel(errLost)
		case <-ctx.Done():
		}
	}()
	m, err := c.requestWithFailover(ctx, subject, payload)
	if err != nil && errors.Is(context.Cause(ctx), errLost) {
		return nil, errLost
	}
	return m, err
}
