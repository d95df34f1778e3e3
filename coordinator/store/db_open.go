package store

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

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
