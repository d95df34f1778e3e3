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
	// requestTimeout bounds the wait for an answer of the API, beyond the time
	// that a status request itself asks to wait.
	requestTimeout = 20 * time.Second
	// maxPolicyPages bounds the answers that make one list of policies.
	maxPolicyPages = 16
)

// Policies asks for the policies after a serial, oldest first, until it has all.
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

// serialAfter returns the serial of the last policy, from which the next answer goes on.
func serialAfter(before uint64, policies []*attest.Envelope) (uint64, error) {
	if len(policies) == 0 {
		return 0, errors.New("answer without policies says that there are more")
	}
	last, err := policy.ReadHead(policies[len(policies)-1].Payload) // it may be of a later format
	if err != nil {
		return 0, err
	}
	if last.Serial <= before {
		return 0, fmt.Errorf("policies after %d end with policy %d", before, last.Serial)
	}
	return last.Serial, nil
}

// AskReceipts asks, as a rebuilder, what became of its statements.
func (c *Conn) AskReceipts(ctx context.Context, rebuilder string, q ReceiptsRequest) (ReceiptsReply, error) {
	r, err := callRetrying[ReceiptsReply](ctx, c, receiptsSubject(rebuilder), requestTimeout, q)
	return r, replyError(err, r.Error)
}

// Complain delivers, as a rebuilder, a complaint with what shows that it is
// justified.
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

// required returns a member that a reply must have, unless the call has failed.
func required[T any](field *T, err error, kind Kind, missing string) (zero T, _ error) {
	if err != nil {
		return zero, err
	}
	if field == nil {
		return zero, Errorf(kind, "%s", missing)
	}
	return *field, nil
}

// callOnce sends a request and reads the answer.
func callOnce[R, Q any](ctx context.Context, c *Conn, subject string, timeout time.Duration, q Q) (reply R, err error) {
	payload, err := encode(q, MaxMessage)
	if err != nil {
		return reply, c.classify(ctx, err, "asking %s", subject)
	}
	leave, err := c.window.acquire(ctx, q)
	if err != nil {
		return reply, c.classify(ctx, err, "asking %s", subject)
	}
	defer func() { leave(err == nil) }()
	ctx, done := c.guard(ctx, publishing, subject)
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
		// Whatever else the reply holds, this is the same in all of them.
		var p errorReply
		if err := json.Unmarshal(m.Data, &p); err == nil && p.Error != nil {
			return reply, c.classify(ctx, p.Error, "asking %s", subject)
		}
	}
	if err := decode(m.Data, MaxMessage, &reply); err != nil {
		return reply, c.classify(ctx, err, "reading the answer of %s", subject)
	}
	return reply, nil
}

// errLost says that a question or its answer was lost with the connection.
var errLost = errors.New("the connection to NATS was lost")

// retryPolicy says for how long questions are repeated. Every question of the API may be asked twice.
type retryPolicy struct {
	timeout time.Duration       // see Config.Patience
	onWait  func(reason string) // see Config.Waiting

	mu    sync.Mutex
	until time.Time     // see Conn.RepeatUntil
	lost  chan struct{} // closed when the connection is lost the next time
}

// RepeatUntil has questions repeated up to a time while they cannot be answered: the
// connection is lost, nobody answers, or the answer is to ask again later.
func (c *Conn) RepeatUntil(deadline time.Time) {
	c.retries.mu.Lock()
	defer c.retries.mu.Unlock()
	c.retries.until = deadline
}

// remaining returns how much longer a question is repeated that was first asked at begun.
func (r *retryPolicy) remaining(begun time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(r.timeout-time.Since(begun), time.Until(r.until))
}

// enabled reports whether the caller has set a time for which questions are repeated.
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

// disconnected ends the questions that are under way.
func (r *retryPolicy) disconnected() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.lost)
	r.lost = make(chan struct{})
}

func (r *retryPolicy) nextLoss() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost
}

// callRetrying sends a request and reads the answer, and again while there may be one later. timeout
// bounds one attempt.
func callRetrying[R, Q any](ctx context.Context, c *Conn, subject string, timeout time.Duration, q Q) (R, error) {
	return withRetries(ctx, c, func() (R, error) { return callOnce[R](ctx, c, subject, timeout, q) })
}

// withRetries calls try, and again while it may succeed later and the retry policy allows it.
func withRetries[R any](ctx context.Context, c *Conn, try func() (R, error)) (R, error) {
	pauses := newPauses()
	for begun := time.Now(); ; {
		reply, err := try()
		kind := KindOf(err)
		left := c.retries.remaining(begun)
		if kind != KindUnavailable && kind != KindNotReady || left <= 0 || ctx.Err() != nil || c.nc.IsClosed() {
			return reply, err
		}
		c.retries.notify(err.Error())
		if retry.Sleep(ctx, min(pauses.Next(), left)) != nil {
			return reply, err
		}
	}
}

// request sends a question and waits for the answer. NATS keeps a question until it is connected
// again, but loses one that is under way, and would let the caller wait for its whole time-out.
func (c *Conn) request(ctx context.Context, subject string, payload []byte) (*nats.Msg, error) {
	lost := c.retries.nextLoss()
	if !c.Connected() {
		if c.retries.enabled() { // the caller tells the reason, and keeps to its time
			return nil, errLost
		}
		return c.requestAble(ctx, subject, payload)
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
	m, err := c.requestAble(ctx, subject, payload)
	if err != nil && errors.Is(context.Cause(ctx), errLost) {
		return nil, errLost
	}
	return m, err
}
