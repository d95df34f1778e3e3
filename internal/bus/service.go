package bus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"golang.org/x/sync/semaphore"
)

const (
	// maxBacklog bounds the bytes of the requests that wait for their turn at one endpoint.
	maxBacklog = 64 << 20
	// queuedOverhead estimates the memory overhead of a queued request, in bytes.
	queuedOverhead = 8 << 10
)

// handler handles one request and returns the reply to encode. problem is the error that
// the reply contains, if any; the service copies it into the headers.
type handler func(ctx context.Context, subject string, data []byte) (reply any, problem *Error)

// endpoint is one subject of a service.
type endpoint struct {
	name    string
	subject string
	handle  handler
	// limit is the maximum size of a request in bytes, and atOnce is the maximum number of
	// concurrent requests. Further requests are queued, up to maxBacklog, so their senders
	// may time out.
	limit  int
	atOnce int
	// guests, if not zero, is a separate concurrency limit for requests from outside the
	// NATS account HOUSE, which coordinators and signers share. Requests beyond it are
	// refused, not queued. Otherwise one party with many long polls would block the
	// requests from HOUSE.
	guests  int
	timeout time.Duration // for handling one request
	// callerRole, if set, is the only role within the account HOUSE whose requests are
	// handled.
	callerRole Role
}

// service runs handlers for requests. Requests and replies are JSON. If a request fails,
// the error is both in the reply's member "error" and, for NATS tools, in the error headers
// of NATS micro services.
type service struct {
	conn    *Conn
	ctx     context.Context //nolint:containedctx // requests come from NATS, which knows no contexts
	mu      sync.Mutex
	ended   bool // begin accepts no more requests
	running sync.WaitGroup
}

// request holds the details of a received request that are needed to reply to it.
type request struct {
	subject, reply string
	reconnects     uint64 // the connection's number of reconnects when the request arrived
}

// begin runs do in a new goroutine. It returns false instead if the service has ended.
func (s *service) begin(do func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return false
	}
	s.running.Go(do)
	return true
}

// end stops accepting requests, and waits for the running ones.
func (s *service) end() {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	s.running.Wait()
}

// newReceiver returns the callback for the messages of e. The callback does not block, so
// that a busy process still replies at once to the probes with which clients detect a
// frozen one; see [exchange].
func (s *service) newReceiver(e endpoint) func(subject, reply string, header nats.Header, data []byte) {
	limits := limiter{
		house:   semaphore.NewWeighted(int64(e.atOnce)),
		guests:  semaphore.NewWeighted(int64(e.guests)),
		backlog: semaphore.NewWeighted(maxBacklog),
	}
	return func(subject, reply string, header nats.Header, data []byte) {
		if !e.mayReplyTo(reply) {
			return
		}
		r := request{subject, reply, s.conn.nc.Stats().Reconnects}
		// Reply at once to a probe, or to a request that this replica declines.
		if state := s.conn.replica.stateReply(header); state != nil {
			s.publish(r, state)
			return
		}
		s.conn.metrics.count(received, subject, len(data))
		if refusal := checkProtocol(header, e.caller(reply), s.conn.Identity().Role); refusal != "" {
			s.refuse(r, refusal)
			return
		}
		untrack := s.conn.replica.track(header.Get(requestHeader))
		// Handle the request in a goroutine, which may have to wait for a slot. A request
		// from outside HOUSE counts as a guest's only if the endpoint has a limit for
		// guests.
		begun := s.begin(func() {
			defer untrack()
			freeSlot, refusal := limits.acquire(s.ctx, e.guests > 0 && fromOutside(reply), len(data))
			if refusal != "" {
				s.refuse(r, refusal)
				return
			}
			defer freeSlot()
			s.handleRequest(e, r, data)
		})
		if !begun {
			s.refuse(r, stopping)
			untrack()
		}
	}
}

// The reasons for refusing a request.
const (
	stopping = "service is stopping; try again"
	tooMany  = "too many requests; try again"
)

// limiter enforces the limits of an endpoint. house and guests count running requests
// (endpoint.atOnce and endpoint.guests), and backlog counts the bytes of queued requests.
type limiter struct{ house, guests, backlog *semaphore.Weighted }

// acquire blocks until a request of size bytes may be handled, and returns the function
// that frees its slot. A guest's request does not block. If the request is refused, refusal
// has the reason and freeSlot is nil.
func (t limiter) acquire(ctx context.Context, guest bool, size int) (freeSlot func(), refusal string) {
	cost := int64(size + queuedOverhead)
	switch {
	case ctx.Err() != nil:
		return nil, stopping
	case guest && t.guests.TryAcquire(1):
		return func() { t.guests.Release(1) }, ""
	// A guest has found no free slot, or the backlog has no room for a request that is not
	// a guest's.
	case guest, !t.backlog.TryAcquire(cost):
		return nil, tooMany
	}
	defer t.backlog.Release(cost)
	if t.house.Acquire(ctx, 1) != nil {
		return nil, stopping
	}
	return func() { t.house.Release(1) }, ""
}

// refuse replies to r with an error of [KindUnavailable], so that the client can retry
// without waiting for its timeout.
func (s *service) refuse(r request, why string) {
	problem := Errorf(KindUnavailable, "%s", why)
	data, _ := encode(errorReply{problem}, MaxMessage) // cannot be too large
	s.send(r, data, problem)
}

// mayReplyTo reports whether the endpoint may publish to the reply subject of a request. It
// allows replies to other accounts and to inboxes. If e.callerRole is set, it allows only
// that role's inboxes. The sender chooses the reply subject, so without this check it could
// turn a reply into a message on any subject on which this party may publish.
func (e *endpoint) mayReplyTo(reply string) bool {
	inbox := "_INBOX_"
	if e.callerRole != "" {
		inbox += string(e.callerRole) + "_"
	}
	return strings.HasPrefix(reply, inbox) || fromOutside(reply)
}

// caller names the sender of a request in a message that the sender itself will print.
func (e *endpoint) caller(reply string) string {
	if e.callerRole == "" || fromOutside(reply) {
		return "this program"
	}
	return "the " + string(e.callerRole)
}

// fromOutside reports whether a request came from another account. The server replaces the
// reply subject of such a request with one of its own.
func fromOutside(reply string) bool { return strings.HasPrefix(reply, "_R_.") }

func (s *service) handleRequest(e endpoint, r request, data []byte) {
	ctx, cancel := context.WithTimeout(context.WithValue(s.ctx, replyKey{}, r.reply), e.timeout)
	defer cancel()
	value, problem := s.callRecovering(ctx, e, r.subject, data)
	answer, err := encode(value, MaxMessage)
	if err != nil {
		problem = Errorf(KindInternal, "internal error in the service; see its log")
		// encode returns an oversized message together with its error.
		if len(answer) > MaxMessage {
			problem = Errorf(KindInternal, "answer is too large for the bus; download it from the dashboard")
		}
		s.conn.log.ErrorContext(ctx, "encoding an answer failed", slog.String("endpoint", e.name), slog.Any("error", err))
		answer, _ = encode(errorReply{problem}, MaxMessage) // cannot be too large
	}
	s.send(r, answer, problem)
}

func (s *service) send(r request, answer []byte, problem *Error) {
	m := &nats.Msg{Header: nats.Header{protocolHeader: {strconv.Itoa(protocol)}}, Data: answer}
	if problem != nil {
		m.Header.Set(micro.ErrorCodeHeader, string(problem.Kind))
		m.Header.Set(micro.ErrorHeader, headerText(problem.Message))
	}
	if s.publish(r, m) {
		s.conn.metrics.count(sent, r.subject, len(answer))
	}
}

// publish sends m as the single reply to r, and reports whether it was sent. It drops the
// reply if the connection has been lost since r arrived.
func (s *service) publish(r request, m *nats.Msg) bool {
	// The server permits an answer only on the connection that got the request. On another
	// one it would report a permission violation, for which operators have an alarm.
	if nc := s.conn.nc; nc.IsReconnecting() || nc.Stats().Reconnects != r.reconnects {
		return false
	}
	m.Subject = r.reply
	m.Header.Set(replicaHeader, s.conn.replica.name)
	err := s.conn.nc.PublishMsg(m)
	if err != nil {
		s.conn.log.Warn("sending a nats answer failed", slog.String("subject", r.subject), slog.Any("error", err))
	}
	return err == nil
}

// callRecovering calls the handler, unless data exceeds the endpoint's limit. It turns a
// panic into an error, so that one request cannot crash the service.
func (s *service) callRecovering(ctx context.Context, e endpoint, subject string, data []byte) (value any, problem *Error) {
	defer func() {
		if p := recover(); p != nil {
			s.conn.log.ErrorContext(ctx, "request handler panicked", slog.String("endpoint", e.name),
				slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
			problem = Errorf(KindInternal, "internal error in the service; see its log")
			value = errorReply{problem}
		}
	}()
	if len(data) > e.limit {
		problem = Errorf(KindInvalid, "request of %d bytes, at most %d allowed", len(data), e.limit)
		return errorReply{problem}, problem
	}
	return e.handle(ctx, subject, data)
}

// errorReply is the form that every reply has when it holds nothing but an error.
type errorReply struct {
	Error *Error `json:"error"`
}

// headerText replaces the control characters in s with spaces, so that it fits on one
// header line.
func headerText(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, s)
}

// typedHandler returns a handler that decodes a request of at most limit bytes and passes
// it to call. party is the last token of the request's subject, which names the sender on
// subjects such as api.v1.submit.<publisher>. problemOf extracts the error from a reply.
func typedHandler[Q, R any](limit int, call func(ctx context.Context, party string, q Q) R, problemOf func(R) *Error) handler {
	return func(ctx context.Context, subject string, data []byte) (any, *Error) {
		var q Q
		if err := decode(data, limit, &q); err != nil {
			problem := Errorf(KindInvalid, "%v", err)
			return errorReply{problem}, problem
		}
		reply := call(ctx, lastToken(subject), q)
		return reply, problemOf(reply)
	}
}

// serveQueue serves endpoints as a member of a queue group until ctx ends. It then refuses
// the requests that are still arriving, and waits for the running ones.
func (c *Conn) serveQueue(ctx context.Context, queue string, endpoints []endpoint) error {
	ctx, done := c.cancelOnDenial(ctx, subscribing, "")
	defer done()
	s := &service{conn: c, ctx: ctx}
	defer s.end()
	for _, e := range endpoints {
		receive := s.newReceiver(e)
		sub, err := c.nc.QueueSubscribe(e.subject, queue, func(m *nats.Msg) { receive(m.Subject, m.Reply, m.Header, m.Data) })
		if err != nil {
			return c.classify(ctx, err, "serving %s", e.subject)
		}
		defer c.drain(sub)
	}
	return c.untilDone(ctx)
}

// serveMicro serves endpoints as a NATS micro service, which the nats tools can
// find and ask for statistics.
func (c *Conn) serveMicro(ctx context.Context, config micro.Config, endpoints []endpoint) error {
	ctx, done := c.cancelOnDenial(ctx, subscribing, "")
	defer done()
	s := &service{conn: c, ctx: ctx}
	defer s.end()
	service, err := micro.AddService(c.nc, config)
	if err != nil {
		return fmt.Errorf("serving the request API: %w", err)
	}
	defer func() {
		// Stop drains the subscriptions. The flush receives the requests that the server
		// had sent before it processed the unsubscription.
		if err := errors.Join(service.Stop(), c.flush()); err != nil && !c.nc.IsClosed() {
			c.log.WarnContext(ctx, "stopping a nats service failed", slog.Any("error", err))
		}
	}()
	for _, e := range endpoints {
		receive := s.newReceiver(e)
		// Answers are sent by the service itself: micro's Request may not be
		// used after its handler has returned.
		handle := micro.HandlerFunc(func(r micro.Request) { receive(r.Subject(), r.Reply(), nats.Header(r.Headers()), r.Data()) })
		if err := service.AddEndpoint(e.name, handle, micro.WithEndpointSubject(e.subject)); err != nil {
			return fmt.Errorf("serving %s: %w", e.subject, err)
		}
	}
	return c.untilDone(ctx)
}

// drain ends a subscription, and waits up to closeTimeout until the messages that were on
// their way to it have been handled.
func (c *Conn) drain(sub *nats.Subscription) {
	drained := make(chan struct{})
	sub.SetClosedHandler(func(string) { close(drained) })
	if err := sub.Drain(); err != nil {
		if !c.nc.IsClosed() {
			c.log.Warn("ending a nats subscription failed", slog.String("subject", sub.Subject), slog.Any("error", err))
		}
		return
	}
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-drained:
	case <-c.closed:
	case <-timer.C:
		c.log.Warn("nats subscription not drained in time", slog.String("subject", sub.Subject))
	}
}

// untilDone blocks until ctx ends or the connection is closed. It returns an error if the
// connection is closed or a permission violation has ended ctx, and nil otherwise.
func (c *Conn) untilDone(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-c.closed:
		return wrapf(nil, KindUnavailable, "serving on the bus: connection closed")
	}
	if err := context.Cause(ctx); KindOf(err) == KindDenied {
		return err
	}
	return nil
}
