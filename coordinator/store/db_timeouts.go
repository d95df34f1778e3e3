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
	connect   time.Duration // for a new connection, and for the answer to a ping
	statement time.Duration // until the server ends a statement
	quiet     time.Duration // until a connection that only listens is asked whether it still hears
	life      time.Duration // of a connection
	silent    time.Duration // until a [watch] looks for another server
	abandoned time.Duration // until a transaction ends, with its locks, whose process says nothing
}

// answer bounds a call: what the server ended itself has arrived by then.
func (t timeouts) answer() time.Duration { return t.statement + t.connect }

// gone is after how long without any sign of the other machine the kernel ends a
// connection. It does not notice a server that hangs on a machine that does not.
const gone = 15 * time.Second

// dial connects to a server, and notices when its machine is no longer there.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	d := net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: gone / 3, Interval: gone / 3, Count: 2},
		Control: func(network, _ string, c syscall.RawConn) error {
			if !strings.HasPrefix(network, "tcp") {
				return nil
			}
			var err error
			return errors.Join(c.Control(func(fd uintptr) {
				err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(gone.Milliseconds()))
			}), err)
		},
	}
	return d.DialContext(ctx, network, address)
}

// limits ends every call that the server does not answer. pgx asks a tracer for the
// context of each, BEGIN, COMMIT and ROLLBACK included, and closes the connection
// if it ends.
type limits struct {
	answer time.Duration
	pool   atomic.Pointer[pgxpool.Pool]
}

var (
	_ pgx.QueryTracer = (*limits)(nil)
	_ pgx.BatchTracer = (*limits)(nil)

	_ pgx.CopyFromTracer = (*limits)(nil)
)

// leave has all connections closed, those in use when they are given back, so that
// the next ones go to whatever server answers then.
func (l *limits) leave() {
	if pool := l.pool.Load(); pool != nil {
		pool.Reset()
	}
}

type cancelKey struct{}

func (l *limits) begin(ctx context.Context) context.Context {
	ctx, cancel := context.WithTimeout(ctx, l.answer)
	return context.WithValue(ctx, cancelKey{}, cancel)
}

func (l *limits) end(ctx context.Context, err error) {
	if cancel, ok := ctx.Value(cancelKey{}).(context.CancelFunc); ok {
		cancel()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		l.leave()
	}
}

// TraceQueryStart implements pgx.QueryTracer.
func (l *limits) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return l.begin(ctx)
}

// TraceQueryEnd implements pgx.QueryTracer.
func (l *limits) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceQueryEndData) {
	l.end(ctx, d.Err)
}

// TraceBatchStart implements pgx.BatchTracer.
func (l *limits) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return l.begin(ctx)
}

// TraceBatchQuery implements pgx.BatchTracer.
func (l *limits) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}

// TraceBatchEnd implements pgx.BatchTracer.
func (l *limits) TraceBatchEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceBatchEndData) {
	l.end(ctx, d.Err)
}

// TraceCopyFromStart implements pgx.CopyFromTracer.
func (l *limits) TraceCopyFromStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceCopyFromStartData) context.Context {
	return l.begin(ctx)
}

// TraceCopyFromEnd implements pgx.CopyFromTracer.
func (l *limits) TraceCopyFromEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceCopyFromEndData) {
	l.end(ctx, d.Err)
}
