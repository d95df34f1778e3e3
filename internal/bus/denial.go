package bus

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// operation is an operation that the server may deny, spelled as in its error messages.
type operation string

const (
	publishing  operation = "Publish"
	subscribing operation = "Subscription"
)

// violationPattern matches server errors such as: Permissions Violation for Publish to
// "vote.beta".
var violationPattern = regexp.MustCompile(`(?i)violation for (Publish|Subscription) to "([^"]+)"`)

// denials routes the server's permission violations to the calls that they concern. The
// server reports them asynchronously, so the calls would otherwise end in an uninformative
// timeout.
type denials struct {
	mu       sync.Mutex
	watchers map[*watcher]struct{}
}

type watcher struct {
	operation operation
	prefix    string // of the subject
	notify    func(error)
}

// report notifies the watchers whose operation and prefix match the permission violation
// err.
func (d *denials) report(err error) {
	match := violationPattern.FindStringSubmatch(err.Error())
	if match == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for w := range d.watchers {
		if strings.EqualFold(match[1], string(w.operation)) && strings.HasPrefix(match[2], w.prefix) {
			w.notify(err)
		}
	}
}

func (d *denials) watch(w *watcher) (stop func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.watchers == nil {
		d.watchers = make(map[*watcher]struct{})
	}
	d.watchers[w] = struct{}{}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.watchers, w)
	}
}

// cancelOnDenial returns a context that ends, with an error of KindDenied as its cause,
// as soon as the server refuses the operation on a subject with the prefix.
func (c *Conn) cancelOnDenial(ctx context.Context, what operation, prefix string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	verb := "publish to"
	if what == subscribing {
		verb = "subscribe to"
	}
	stop := c.denials.watch(&watcher{what, prefix, func(err error) {
		cancel(wrapf(err, KindDenied, "NATS does not let %s %s %s", c.id, verb, prefix))
	}})
	return ctx, func() {
		stop()
		cancel(context.Canceled)
	}
}

// classify wraps err, an error of NATS or of the context, in an error that has a [Kind].
// format and args describe the call. ctx is the call's context; if [Conn.cancelOnDenial]
// has canceled it, the denial replaces err. classify returns nil if err is nil.
func (c *Conn) classify(ctx context.Context, err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	what := fmt.Sprintf(format, args...)
	var known *Error
	if errors.As(context.Cause(ctx), &known) {
		return fmt.Errorf("%s: %w", what, context.Cause(ctx))
	}
	var api *jetstream.APIError
	// These are error codes of JetStream. It uses the second code for every limit of a stream.
	const tooLargeForStream, notStored = 10054, 10077
	switch {
	case errors.As(err, &known):
		return fmt.Errorf("%s: %w", what, err)
	case errors.Is(err, nats.ErrMaxPayload), errors.As(err, &api) && api.ErrorCode == tooLargeForStream:
		return wrapf(err, KindInvalid, "%s: message is too large", what)
	case errors.As(err, &api) && api.ErrorCode == notStored && strings.Contains(api.Description, "per subject"):
		return wrapf(err, KindUnavailable, "%s: too many votes of this rebuilder are waiting; no more are accepted until a coordinator has stored some", what)
	// Omit err: its text says the same in NATS terms, and users would see it in a release's
	// status.
	case errors.Is(err, nats.ErrNoResponders):
		return wrapf(nil, KindUnavailable, "%s: service unavailable", what)
	case errors.Is(err, jetstream.ErrNoStreamResponse):
		return wrapf(err, KindUnavailable, "%s: service unavailable", what)
	case errors.Is(err, context.Canceled) && ctx.Err() != nil:
		return wrapf(err, KindUnavailable, "%s", what)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, nats.ErrTimeout), errors.Is(err, jetstream.ErrAsyncPublishTimeout):
		if !c.nc.IsConnected() {
			return wrapf(err, KindUnavailable, "%s: timeout (not connected to NATS)", what)
		}
		return Unanswered{wrapf(err, KindUnavailable, "%s: timeout (connected to NATS)", what)}
	}
	return wrapf(err, KindUnavailable, "%s", what)
}

// Unanswered is the error of a request that timed out although the connection to the bus
// was up.
type Unanswered struct{ Err error }

// Error implements error.
func (u Unanswered) Error() string { return u.Err.Error() }

// Unwrap returns the error with the kind.
func (u Unanswered) Unwrap() error { return u.Err }
