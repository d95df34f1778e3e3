package store

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sys/unix"
)

// timeouts holds the time limits of a pool's connections.
type timeouts struct {
	connect    time.Duration // for connecting, and for a ping
	statement  time.Duration // the server's statement_timeout
	listenIdle time.Duration // idle time after which a listening connection is pinged
	lifetime   time.Duration // maximum age of a connection
	probe      time.Duration // for a ping or connection attempt of the failover [watch], before it tries other servers
	idleTx     time.Duration // until the server ends a stalled client's transaction and frees its locks
}

// call returns the client-side timeout of a database call. It exceeds the statement
// timeout, so that the server's own error arrives first.
func (t timeouts) call() time.Duration { return t.statement + t.connect }

// deadPeerTimeout is how long the kernel keeps a TCP connection whose peer does not
// respond. It does not detect a hung server process on a working machine.
const deadPeerTimeout = 15 * time.Second

// dial connects to a server. For TCP it sets keepalives and TCP_USER_TIMEOUT, so that the
// connection fails if the peer's machine disappears.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	d := net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: deadPeerTimeout / 3, Interval: deadPeerTimeout / 3, Count: 2},
		Control: func(network, _ string, c syscall.RawConn) error {
			if !strings.HasPrefix(network, "tcp") {
				return nil
			}
			var err error
			return errors.Join(c.Control(func(fd uintptr) {
				err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(deadPeerTimeout.Milliseconds()))
			}), err)
		},
	}
	return d.DialContext(ctx, network, address)
}

// timeoutTracer puts a timeout on every query, batch and copy, but not on the wait for a
// free connection. It is a pgx tracer, because a tracer supplies the context of each call,
// including BEGIN, COMMIT and ROLLBACK. pgx closes the connection when that context ends.
type timeoutTracer struct {
	timeout time.Duration
	pool    atomic.Pointer[pgxpool.Pool]
}

var (
	_ pgx.QueryTracer = (*timeoutTracer)(nil)
	_ pgx.BatchTracer = (*timeoutTracer)(nil)

	_ pgx.CopyFromTracer = (*timeoutTracer)(nil)
)

// resetPool closes the pool's connections, so that new ones go to a server that responds.
// Connections in use are closed when they are released.
func (t *timeoutTracer) resetPool() {
	if pool := t.pool.Load(); pool != nil {
		pool.Reset()
	}
}

type cancelKey struct{}

// begin returns a context with the timeout for one call. end cancels it.
func (t *timeoutTracer) begin(ctx context.Context) context.Context {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	return context.WithValue(ctx, cancelKey{}, cancel)
}

// end finishes a call. After a timeout it resets the pool, because the server may be dead.
func (t *timeoutTracer) end(ctx context.Context, err error) {
	if cancel, ok := ctx.Value(cancelKey{}).(context.CancelFunc); ok {
		cancel()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		t.resetPool()
	}
}

// TraceQueryStart implements pgx.QueryTracer.
func (t *timeoutTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return t.begin(ctx)
}

// TraceQueryEnd implements pgx.QueryTracer.
func (t *timeoutTracer) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceQueryEndData) {
	t.end(ctx, d.Err)
}

// TraceBatchStart implements pgx.BatchTracer.
func (t *timeoutTracer) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return t.begin(ctx)
}

// TraceBatchQuery implements pgx.BatchTracer.
func (t *timeoutTracer) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}

// TraceBatchEnd implements pgx.BatchTracer.
func (t *timeoutTracer) TraceBatchEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceBatchEndData) {
	t.end(ctx, d.Err)
}

// TraceCopyFromStart implements pgx.CopyFromTracer.
func (t *timeoutTracer) TraceCopyFromStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceCopyFromStartData) context.Context {
	return t.begin(ctx)
}

// TraceCopyFromEnd implements pgx.CopyFromTracer.
func (t *timeoutTracer) TraceCopyFromEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceCopyFromEndData) {
	t.end(ctx, d.Err)
}
