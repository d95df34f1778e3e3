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

// timeouts is how long a server is waited for.
type timeouts struct {
	connect    time.Duration // for a new connection, and for the answer to a ping
	statement  time.Duration // until the server ends a statement
	listenIdle time.Duration // until a connection that only listens is asked whether it still hears
	lifetime   time.Duration // of a connection
	probe      time.Duration // until a [watch] looks for another server
	idleTx     time.Duration // until a transaction ends, with its locks, whose process says nothing
}

// call bounds a call: what the server ended itself has arrived by then.
func (t timeouts) call() time.Duration { return t.statement + t.connect }

// deadPeerTimeout is after how long without any sign of the other machine the kernel ends a
// connection. It does not notice a server that hangs on a machine that does not.
const deadPeerTimeout = 15 * time.Second

// dial connects to a server, and notices when its machine is no longer there.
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

// timeoutTracer ends every call that the server does not answer. pgx asks a tracer for the
// context of each, BEGIN, COMMIT and ROLLBACK included, and closes the connection
// if it ends.
type timeoutTracer struct {
	timeout time.Duration
	pool    atomic.Pointer[pgxpool.Pool]
}

var (
	_ pgx.QueryTracer = (*timeoutTracer)(nil)
	_ pgx.BatchTracer = (*timeoutTracer)(nil)

	_ pgx.CopyFromTracer = (*timeoutTracer)(nil)
)

// resetPool has all connections closed, those in use when they are given back, so that
// the next ones go to whatever server answers then.
func (l *timeoutTracer) resetPool() {
	if pool := l.pool.Load(); pool != nil {
		pool.Reset()
	}
}

type cancelKey struct{}

func (l *timeoutTracer) begin(ctx context.Context) context.Context {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	return context.WithValue(ctx, cancelKey{}, cancel)
}

func (l *timeoutTracer) end(ctx context.Context, err error) {
	if cancel, ok := ctx.Value(cancelKey{}).(context.CancelFunc); ok {
		cancel()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		l.resetPool()
	}
}

// TraceQueryStart implements pgx.QueryTracer.
func (l *timeoutTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return l.begin(ctx)
}

// TraceQueryEnd implements pgx.QueryTracer.
func (l *timeoutTracer) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceQueryEndData) {
	l.end(ctx, d.Err)
}

// TraceBatchStart implements pgx.BatchTracer.
func (l *timeoutTracer) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return l.begin(ctx)
}

// TraceBatchQuery implements pgx.BatchTracer.
func (l *timeoutTracer) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}

// TraceBatchEnd implements pgx.BatchTracer.
func (l *timeoutTracer) TraceBatchEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceBatchEndData) {
	l.end(ctx, d.Err)
}

// TraceCopyFromStart implements pgx.CopyFromTracer.
func (l *timeoutTracer) TraceCopyFromStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceCopyFromStartData) context.Context {
	return l.begin(ctx)
}

// TraceCopyFromEnd implements pgx.CopyFromTracer.
func (l *timeoutTracer) TraceCopyFromEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceCopyFromEndData) {
	l.end(ctx, d.Err)
}
