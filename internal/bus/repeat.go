package bus

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/internal/base/retry"
)

// errLost says that a question or its answer was lost with the connection.
var errLost = errors.New("the connection to NATS was lost")

// retryPolicy says for how long questions are repeated. Every question of the API may be asked twice.
type retryPolicy struct {
	timeout time.Duration       // see Config.Patience
	waiting func(reason string) // see Config.Waiting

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

// left returns how much longer a question is repeated that was first asked at begun.
func (r *retryPolicy) left(begun time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(r.timeout-time.Since(begun), time.Until(r.until))
}

// wanted reports whether the caller has set a time for which questions are repeated.
func (r *retryPolicy) wanted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.timeout > 0 || !r.until.IsZero()
}

func (r *retryPolicy) notify(reason string) {
	if r.waiting != nil {
		r.waiting(reason)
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

// ask sends a request and reads the answer, and again while there may be one later. timeout
// bounds one attempt.
func ask[R, Q any](ctx context.Context, c *Conn, subject string, timeout time.Duration, q Q) (R, error) {
	return repeat(ctx, c, func() (R, error) { return askOnce[R](ctx, c, subject, timeout, q) })
}

// repeat calls try, and again while it may succeed later and the retry policy allows it.
func repeat[R any](ctx context.Context, c *Conn, try func() (R, error)) (R, error) {
	pauses := newPauses()
	for begun := time.Now(); ; {
		reply, err := try()
		kind := KindOf(err)
		left := c.retries.left(begun)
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
func (c *Conn) request(ctx context.Context, subject string, question []byte) (*nats.Msg, error) {
	q := &nats.Msg{Subject: subject, Data: question, Header: nats.Header{codesHeader: {"1"}}}
	lost := c.retries.nextLoss()
	if !c.nc.IsConnected() {
		if c.retries.wanted() { // the caller tells the reason, and keeps to its time
			return nil, errLost
		}
		return c.nc.RequestMsgWithContext(ctx, q)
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
	m, err := c.nc.RequestMsgWithContext(ctx, q)
	if err != nil && errors.Is(context.Cause(ctx), errLost) {
		return nil, errLost
	}
	return m, err
}
