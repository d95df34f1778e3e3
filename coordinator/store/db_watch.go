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
	// pingPause is the time between two pings of the current server.
	pingPause = time.Second
	// searchPause is the time between two searches for a server.
	searchPause = 500 * time.Millisecond
)

// watch directs a pool to a working database server, and handles failover. It pings the
// server on a dedicated connection, with statements that wait for no lock, disk or standby,
// so it can distinguish an unresponsive server from a slow statement. It retires a server
// (closes its connections and stops dialing it) only after it has found another, so a
// single server may be arbitrarily slow.
//
// A read-only pool is called a reader below, and any other pool a writer.
type watch struct {
	config   *pgconn.Config
	settings settings
	servers  servers
	current  string                // address of the server that was chosen last
	failure  atomic.Pointer[error] // result of the last search
	stop     func()
}

// openWatched is like [open], but also starts a watch, so that the pool survives a
// failover. The caller must stop the watch.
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

// fault returns the error of the last search for a server, or nil.
func (w *watch) fault() error { return classify(*w.failure.Load()) }

// follow chooses a server and pings it until a ping fails or ctx ends. For a reader it also
// returns after the connection lifetime, so that the choice is made again.
func (w *watch) follow(ctx context.Context) {
	conn, err := w.search(ctx)
	w.failure.Store(&err)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }() // Close does not wait for a response
	if w.settings.readOnly {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.settings.timeouts.lifetime)
		defer cancel()
	}
	for retry.Sleep(ctx, pingPause) == nil && w.ping(ctx, conn) == nil {
	}
}

// search chooses a server and connects to it. A reader tries the servers in the order of
// the connection string. A writer tries retired servers only if no other works, because a
// former primary may come back without knowing that it was replaced.
func (w *watch) search(ctx context.Context) (*pgconn.PgConn, error) {
	if w.settings.readOnly {
		return w.connect(ctx, func(string) bool { return false })
	}
	conn, err := w.connect(ctx, w.servers.isRetired)
	// If the first pass has failed and skipped a retired server, try just the retired
	// servers. If that fails too, return the first pass's error.
	if errors.Is(err, errRetired) {
		if conn, err := w.connect(ctx, func(address string) bool { return !w.servers.isRetired(address) }); err == nil {
			return conn, nil
		}
	}
	return conn, err
}

// connect connects to the first server that satisfies the connection string and that skip
// does not exclude. It retires the servers that it tried before that one, and the
// previously chosen server if it differs.
func (w *watch) connect(ctx context.Context, skip func(address string) bool) (*pgconn.PgConn, error) {
	// pgx also dials in the background to cancel a statement, with a context of its own.
	// This context key identifies the dials of the search. All others are rejected, so that
	// they do not change tried.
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

// endAbandoned is the format string of a statement that terminates the sessions of a
// coordinator that froze while sending or receiving. PostgreSQL does not consider such
// sessions idle, so none of its timeouts releases their locks. Statements that are
// computing, or waiting for a lock or the standby, are not affected.
const endAbandoned = `
	SET LOCAL ROLE NONE; -- a login may end its own sessions
	SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a
	 WHERE a.datname = current_catalog AND a.usename = session_user AND a.application_name = '%s'
	   AND a.state = 'active' AND a.wait_event_type = 'Client' AND a.state_change < now() - interval '%d ms'`

// ping checks that the server responds. For a writer, it also checks that the server is
// still writable, and terminates abandoned sessions.
func (w *watch) ping(ctx context.Context, conn *pgconn.PgConn) error {
	ctx, cancel := context.WithTimeout(ctx, w.settings.timeouts.probe)
	defer cancel()
	if w.settings.readOnly {
		return conn.Ping(ctx)
	}
	// Ignore the error: the database's administrator may forbid this, and an unresponsive
	// server fails the next call too.
	_ = conn.Exec(ctx, fmt.Sprintf(endAbandoned, w.settings.name, w.settings.timeouts.idleTx.Milliseconds())).Close()
	return w.config.ValidateConnect(ctx, conn)
}

// errRetired is the error for dialing a database server that was retired in favor of
// another.
var errRetired = errors.New("left for another server")

// servers dials the servers of a connection string, except retired ones. A [watch], which
// monitors the database and handles failover, retires a server when it chooses another. pgx
// tries the servers in order, so without this, every new connection would first wait for a
// dead server.
type servers struct {
	mu      sync.Mutex
	periods map[string]usePeriod // by server address
}

// usePeriod is the period during which a server is in use. Calling end retires the server
// and closes its connections.
type usePeriod struct {
	ctx context.Context
	end context.CancelFunc
}

// periodOf returns the current usePeriod of the server at address. It starts a new period
// if the server is unknown, or if it is retired and revive is true.
func (s *servers) periodOf(address string, revive bool) usePeriod {
	s.mu.Lock()
	defer s.mu.Unlock()
	u, known := s.periods[address]
	if !known || revive && u.ctx.Err() != nil {
		u.ctx, u.end = context.WithCancel(context.Background()) //nolint:gosec // G118: it has no parent to leak in
		s.periods[address] = u
	}
	return u
}

func (s *servers) isRetired(address string) bool { return s.periodOf(address, false).ctx.Err() != nil }

// choose puts the server at address into use, and retires the others. Calls that are
// waiting for a retired server fail at once.
func (s *servers) choose(address string, others []string) {
	s.periodOf(address, true)
	for _, other := range others {
		if other != address {
			s.periodOf(other, false).end()
		}
	}
}

// dial connects to address. If the server is retired, now or later, the dial fails or the
// connection is closed.
func (s *servers) dial(ctx context.Context, network, address string) (net.Conn, error) {
	period := s.periodOf(address, false).ctx
	if period.Err() != nil {
		return nil, errRetired
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(period, cancel)()
	conn, err := dial(ctx, network, address)
	switch {
	case err != nil && period.Err() != nil:
		return nil, errRetired // not context.Canceled: the caller has not canceled
	case err != nil:
		return nil, err
	}
	return usedConn{conn, context.AfterFunc(period, func() { _ = conn.Close() })}, nil
}

// usedConn is a connection that is closed when its server is retired.
type usedConn struct {
	net.Conn

	stopWatching func() bool
}

// Close implements [net.Conn].
func (c usedConn) Close() error {
	c.stopWatching()
	return c.Conn.Close()
}
