package store

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// pingPause is the time between two questions whether the server is there.
	pingPause = time.Second
	// searchPause is the time between two searches for a server.
	searchPause = 500 * time.Millisecond
)

// watch keeps a pool at a server that works. It has a connection of its own, on which nothing
// waits for a lock, a disk or a standby, so it can tell a silent server from a long statement. It
// leaves a server only when it has found another, so a lone one may be as slow as it likes.
type watch struct {
	config   *pgconn.Config
	settings settings
	servers  servers
	current  string                // the address that was chosen last
	failure  atomic.Pointer[error] // of the last search
	stop     func()
}

// openWatched is [open] for a process that outlasts a failover.
func openWatched(ctx context.Context, dsn string, s settings) (*pgxpool.Pool, *watch, error) {
	w := &watch{settings: s, servers: servers{periods: map[string]usePeriod{}}}
	s.dial = w.servers.dial
	pool, err := open(ctx, dsn, s)
	if err != nil {
		return nil, nil, err
	}
	w.config = &pool.Config().ConnConfig.Config
	w.config.ConnectTimeout = s.timeouts.probe
	w.failure.Store(new(error))
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { every(ctx, searchPause, func() { w.follow(ctx) }) })
	w.stop = func() {
		cancel()
		running.Wait()
	}
	return pool, w, nil
}

func (w *watch) fault() error { return classify(*w.failure.Load()) }

// follow chooses a server, and returns when it is time to choose again.
func (w *watch) follow(ctx context.Context) {
	conn, err := w.search(ctx)
	w.failure.Store(&err)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // waits for no answer
	if w.settings.readOnly {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.settings.timeouts.lifetime)
		defer cancel()
	}
	for retry.Sleep(ctx, pingPause) == nil && w.ping(ctx, conn) == nil {
	}
}

// search connects to a server. Readers keep to the order of the connection string. Writers return
// to a server that they have left only if no other works: an old primary may wake up and not know.
func (w *watch) search(ctx context.Context) (*pgconn.PgConn, error) {
	if w.settings.readOnly {
		return w.connect(ctx, func(string) bool { return false })
	}
	conn, err := w.connect(ctx, w.servers.isRetired)
	if errors.Is(err, errRetired) {
		if conn, err := w.connect(ctx, func(address string) bool { return !w.servers.isRetired(address) }); err == nil {
			return conn, nil
		}
	}
	return conn, err
}

// connect chooses the first server that fits the connection string, and leaves those before it
// and the one that was chosen last.
func (w *watch) connect(ctx context.Context, skip func(address string) bool) (*pgconn.PgConn, error) {
	// pgx also dials in the background, to cancel a statement, and then with a context of its own.
	type searching struct{}
	tried := []string{w.current}
	config := w.config.Copy()
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if ctx.Value(searching{}) == nil || skip(address) {
			return nil, errRetired
		}
		tried = append(tried, address)
		return dial(ctx, network, address)
	}
	conn, err := pgconn.ConnectConfig(context.WithValue(ctx, searching{}, true), config)
	if err != nil {
		return nil, err
	}
	w.current = tried[len(tried)-1]
	w.servers.choose(w.current, tried)
	return conn, nil
}

// endAbandoned ends the transactions of a coordinator that froze while it sent or received. To
// PostgreSQL they are not idle, so none of its time-outs frees their locks. A statement that
// computes, or waits for a lock or the standby, is left alone.
const endAbandoned = `
	SET LOCAL ROLE NONE; -- a login may end its own sessions
	SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a
	 WHERE a.datname = current_catalog AND a.usename = session_user AND a.application_name = '%s'
	   AND a.state = 'active' AND a.wait_event_type = 'Client' AND a.state_change < now() - interval '%d ms'`

// ping asks whether the server is there, and can still be written to if that matters.
func (w *watch) ping(ctx context.Context, conn *pgconn.PgConn) error {
	ctx, cancel := context.WithTimeout(ctx, w.settings.timeouts.probe)
	defer cancel()
	if w.settings.readOnly {
		return conn.Ping(ctx)
	}
	// A site may forbid this. If the server is silent, the next call fails too.
	_ = conn.Exec(ctx, fmt.Sprintf(endAbandoned, w.settings.name, w.settings.timeouts.idleTx.Milliseconds())).Close()
	return w.config.ValidateConnect(ctx, conn)
}
