package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/coordinator"
)

// The database schemas and group roles that the migrations create.
const (
	schema       = "reprosign"
	publicSchema = "public_face"

	writerRole = "reprosign_coordinator"
	readerRole = "reprosign_dashboard"
)

// Pool sizes. Each of a writer's loops holds one connection, and vote ingestion at most
// two. More connections would only wait for the same row locks.
const (
	writerConnections  = 12
	readerConnections  = 8
	migrateConnections = 3 // one holds the lock, and the others migrate

)

// Timeouts for each kind of connection.
var (
	writerTimeouts = timeouts{
		connect: 5 * time.Second, statement: time.Minute, listenIdle: 10 * time.Second, lifetime: time.Hour,
		probe: 3 * time.Second, idleTx: 8 * time.Second,
	}
	// A reader's connections are short-lived, so that the dashboard soon stops using a
	// server that the connection string would no longer select, for example a former
	// primary.
	readerTimeouts = timeouts{
		connect: 5 * time.Second, statement: 10 * time.Second, listenIdle: 10 * time.Second, lifetime: time.Minute,
		probe: 3 * time.Second, idleTx: 30 * time.Second,
	}
	// A migration may rewrite a whole table.
	ownerTimeouts = timeouts{connect: 5 * time.Second, statement: time.Hour, lifetime: time.Hour, idleTx: 30 * time.Second}
)

// Writer is the coordinator's read-write store. It is safe for concurrent use.
type Writer struct {
	pool *pgxpool.Pool
	// watch moves the pool to another server after a failover.
	watch *watch
	log   *slog.Logger

	timeouts         timeouts
	diskFull         atomic.Int64 // Unix time when a transaction last failed on a full disk
	insecureByPolicy *sync.Map    // caches whether a policy is insecure, by its digest
}

var _ coordinator.Store = (*Writer)(nil)

// OpenWriter returns a Writer for a migrated database. It connects in the background and
// reconnects as needed, so an error means that dsn is invalid. If logger is nil, logs are
// discarded.
func OpenWriter(ctx context.Context, dsn string, logger *slog.Logger) (*Writer, error) {
	return openWriter(ctx, dsn, logger, writerTimeouts)
}

// openWriter is [OpenWriter] with the given timeouts.
func openWriter(ctx context.Context, dsn string, logger *slog.Logger, limits timeouts) (*Writer, error) {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	pool, watch, err := openWatched(ctx, dsn, settings{
		role: writerRole, searchPath: schema, name: "reprosign-coordinator",
		connections: writerConnections, timeouts: limits, forceIndexScans: true,
	})
	if err != nil {
		return nil, err
	}
	return &Writer{pool: pool, watch: watch, log: logger, timeouts: limits, insecureByPolicy: new(sync.Map)}, nil
}

// Close closes all connections. It waits until those in use are released.
func (w *Writer) Close() {
	w.watch.stop()
	w.pool.Close()
}

// Reachable returns the error of the last search for a writable server, or nil if that
// search succeeded or none has ended yet. It does not block, and lock waits or a busy pool
// do not make it fail.
func (w *Writer) Reachable() error { return w.watch.fault() }

// Now returns the database's time.
func (w *Writer) Now(ctx context.Context) (time.Time, error) {
	var now time.Time
	err := w.pool.QueryRow(ctx, `SELECT clock_timestamp()`).Scan(&now)
	return now, wrap("reading the database's time", err)
}

// settings configures a connection pool and its sessions. An empty role keeps the login's
// own privileges. name is the application_name.
type settings struct {
	role, searchPath, name string
	connections            int32
	timeouts               timeouts
	dial                   pgconn.DialFunc // nil means [dial]
	readOnly               bool            // the pool never writes, so any server will do
	// forceIndexScans makes the planner use index scans and nested loops. Before the first
	// ANALYZE, the planner may take a freshly filled table to be small, or an array of keys
	// to match most of a table, and would then scan the whole table for every batch. Bitmap
	// scans are disabled too: they revisit every dead row of a queue until the next vacuum,
	// whereas an index scan marks such rows as dead.
	forceIndexScans bool
}

// open creates a connection pool for dsn with the settings s. It does not wait for a
// connection.
func open(ctx context.Context, dsn string, s settings) (*pgxpool.Pool, error) {
	config, err := parseDSN(dsn)
	if err != nil {
		return nil, err
	}
	config.MaxConns = s.connections
	config.MaxConnLifetime = s.timeouts.lifetime
	config.MaxConnLifetimeJitter = s.timeouts.lifetime / 10
	config.PingTimeout = s.timeouts.connect
	tracer := &timeoutTracer{timeout: s.timeouts.call()}
	conn := config.ConnConfig
	conn.Tracer = tracer
	conn.OnNotice = recordCancelledWait
	conn.DialFunc = dial
	if s.dial != nil {
		conn.DialFunc = s.dial
	}
	conn.ConnectTimeout = s.timeouts.connect
	// Set up the session with SQL, because poolers reject or drop startup parameters.
	conn.AfterConnect = func(ctx context.Context, c *pgconn.PgConn) error {
		ctx, cancel := context.WithTimeout(ctx, s.timeouts.connect)
		defer cancel()
		if _, err := c.Exec(ctx, s.session()).ReadAll(); err != nil {
			return &sessionError{err}
		}
		return nil
	}
	if !s.readOnly {
		// Connect only to a writable server, and drop all connections if it becomes
		// read-only.
		conn.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
		keepsConnection := conn.OnPgError
		conn.OnPgError = func(c *pgconn.PgConn, err *pgconn.PgError) bool {
			if err.Code == codeReadOnly {
				tracer.resetPool()
				return false
			}
			return keepsConnection(c, err)
		}
	}
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("opening the database: %w", err)
	}
	tracer.pool.Store(pool)
	return pool, nil
}

// session returns the statements that set up a connection's session.
func (s *settings) session() string {
	set := [][2]string{
		// A fixed search_path prevents objects in other schemas from shadowing ours.
		{"search_path", s.searchPath + ", pg_temp"},
		{"application_name", s.name},
		{"client_min_messages", "warning"}, // recordCancelledWait depends on a warning
		{"timezone", "UTC"},
		// Transactions take a lock and then read what its last holder has written. At a stricter level,
		// they would read a snapshot from before they got the lock.
		{"default_transaction_isolation", "read committed"},
		{"lock_timeout", "0"}, // statement_timeout limits these waits
		// The driver sends UTF-8, and the migrations have backslashes in their strings.
		{"client_encoding", "UTF8"},
		{"standard_conforming_strings", "on"},
		{"statement_timeout", fmt.Sprint(s.timeouts.statement.Milliseconds())},
		{"idle_in_transaction_session_timeout", fmt.Sprint(s.timeouts.idleTx.Milliseconds())},
		// Otherwise the sessions of a dead client machine would occupy connections for two
		// hours.
		{"tcp_keepalives_idle", fmt.Sprint((deadPeerTimeout / 3).Seconds())},
		{"tcp_keepalives_interval", fmt.Sprint((deadPeerTimeout / 3).Seconds())},
		{"tcp_user_timeout", fmt.Sprint(deadPeerTimeout.Milliseconds())},
	}
	if s.role == "" {
		// A migration's session holds its lock between transactions too. End the session if
		// it stalls, so that another process can take the lock.
		set = append(set, [2]string{"idle_session_timeout", fmt.Sprint(s.timeouts.idleTx.Milliseconds())})
	} else {
		set = append(
			set,
			[2]string{"role", s.role},
			// The planner overestimates the rows of a log entry bundle and starts parallel
			// workers, which takes fifty times as long as reading the rows.
			[2]string{"max_parallel_workers_per_gather", "0"},
			// JIT compilation takes longer than running the dashboard's queries.
			[2]string{"jit", "off"},
		)
	}
	if s.forceIndexScans {
		for _, planType := range []string{"enable_seqscan", "enable_hashjoin", "enable_mergejoin", "enable_bitmapscan"} {
			set = append(set, [2]string{planType, "off"})
		}
		set = append(set, [2]string{"plan_cache_mode", "force_generic_plan"}) // the best plan does not depend on the keys
	}
	calls := make([]string, len(set))
	for i, setting := range set {
		calls[i] = fmt.Sprintf("set_config('%s', '%s', false)", setting[0], setting[1])
	}
	// This setting covers migrations, and statements outside an explicit transaction.
	calls = append(calls, "set_config('synchronous_commit', "+safeCommit+", false)")
	// Without SET TRANSACTION, the SELECT would run at the server's default isolation
	// level, and a standby rejects serializable.
	return "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SELECT " + strings.Join(calls, ", ")
}

// errInvalidDSN reports an invalid connection string. The message quotes no part of the
// string, because in a string that does not parse, any part could be the password.
var errInvalidDSN = errors.New("the connection string of the database is invalid; it must have the form `host=HOST dbname=NAME user=USER …` " +
	"or `postgres://USER@HOST/NAME?…`, and is not shown here, as it may hold a password")

// dsnMistakes maps fragments of pgx's parse errors to advice. pgx's errors themselves are
// not shown, because they can quote the connection string.
var dsnMistakes = []struct{ fragment, advice string }{
	{": failed to parse as URL", "write special characters of names and passwords as %XX"},
	{": failed to parse as keyword/value", "put values with spaces, and empty ones, into single quotes"},
	{": could not match", "specify a single port, or one port for each host"},
	{": invalid port", "a port is a number from 1 to 65535"},
	{": failed to configure TLS", "check sslmode, and the files of sslrootcert, sslcert and sslkey"},
	{": failed to read service", "check service and servicefile"},
	{": unknown target_session_attrs", "target_session_attrs is any, read-write, read-only, primary, standby or prefer-standby"},
}

// parseDSN parses a connection string. Its errors wrap errInvalidDSN and do not quote dsn.
func parseDSN(dsn string) (*pgxpool.Config, error) {
	if rest, ok := strings.CutPrefix(strings.Replace(dsn, "postgresql://", "postgres://", 1), "postgres://"); ok {
		// If a password contains an unescaped @ or /, the rest of it would be parsed as a
		// host or database name, and leak through a DNS query or to the server.
		rest, _, _ = strings.Cut(rest, "?")
		if i := strings.IndexAny(rest, "@/"); i >= 0 && strings.Contains(rest[i+1:], "@") {
			return nil, fmt.Errorf("%w: write @ and / in names and passwords as %%40 and %%2F", errInvalidDSN)
		}
	}
	config, err := pgxpool.ParseConfig(dsn)
	if err == nil {
		return config, nil
	}
	message := err.Error()
	for _, m := range dsnMistakes {
		if strings.Contains(message, m.fragment) {
			return nil, fmt.Errorf("%w: %s", errInvalidDSN, m.advice)
		}
	}
	return nil, errInvalidDSN
}

// sessionError reports that a connection was established, but setting up its session
// failed.
type sessionError struct{ error }

func (e *sessionError) Unwrap() error { return e.error }

// connectError is a [pgconn.ConnectError] whose message omits the user and database names.
// If the connection string is malformed, these names may contain the password.
type connectError struct{ *pgconn.ConnectError }

func (e connectError) Unwrap() error { return e.ConnectError }

// Error describes the failure at each address. It replaces a server's own message with an
// explanation of its SQLSTATE code.
func (e connectError) Error() string {
	if session, ok := errors.AsType[*sessionError](e.ConnectError); ok {
		return "setting up the session: " + session.Error()
	}
	errs := []error{e.ConnectError.Unwrap()}
	if joined, ok := errs[0].(interface{ Unwrap() []error }); ok {
		errs = joined.Unwrap()
	}
	messages := make([]string, len(errs))
	for i, err := range errs {
		messages[i] = err.Error()
		if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
			address, _, _ := strings.Cut(messages[i], ": ")
			messages[i] = address + ": " + describeRefusal(refused.Code)
		}
	}
	return "connecting: " + strings.Join(messages, "; ")
}

// describeRefusal explains the SQLSTATE code with which a server has rejected a connection.
func describeRefusal(code string) string {
	why, ok := map[string]string{
		"28P01":               "the password is wrong or missing",
		"28000":               "pg_hba.conf does not allow the login from this host, or there is no such login",
		codeNoDatabase:        "there is no database of that name",
		codeDenied:            "the login may not connect to the database",
		codeUndefinedObject:   "the connection string has a setting that the server does not know",
		"53300":               "too many connections",
		"57P03":               "it is starting or stopping",
		codeProtocolViolation: "it rejects this connection; with a pooler: no such database or login, or a setting in the connection string that it does not pass on",
	}[code]
	if !ok {
		why = "connection rejected; see the server's log"
	}
	return fmt.Sprintf("%s (SQLSTATE %s)", why, code)
}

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
