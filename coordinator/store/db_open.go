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

// The schemas and the group roles of the migrations.
const (
	schema       = "reprosign"
	publicSchema = "public_face"

	writerRole = "reprosign_coordinator"
	readerRole = "reprosign_dashboard"
)

// Bounds of the connections. A writer's loops hold one connection each, ingest
// at most two; more would only queue up on the same rows.
const (
	writerConnections  = 12
	readerConnections  = 8
	migrateConnections = 3 // one holds the lock, one works

)

// How long is waited for a server.
var (
	writerTimeouts = timeouts{
		connect: 5 * time.Second, statement: time.Minute, listenIdle: 10 * time.Second, lifetime: time.Hour,
		probe: 3 * time.Second, idleTx: 8 * time.Second,
	}
	// Pages must not show for long what a server knows that the connection string
	// would not choose any more, as it is a replica by now, or read-only.
	readerTimeouts = timeouts{
		connect: 5 * time.Second, statement: 10 * time.Second, listenIdle: 10 * time.Second, lifetime: time.Minute,
		probe: 3 * time.Second, idleTx: 30 * time.Second,
	}
	// A migration may write a table anew.
	ownerTimeouts = timeouts{connect: 5 * time.Second, statement: time.Hour, lifetime: time.Hour, idleTx: 30 * time.Second}
)

// Writer is the coordinator's read-write store. It is safe for concurrent use.
type Writer struct {
	pool  *pgxpool.Pool
	watch *watch
	log   *slog.Logger

	timeouts         timeouts
	diskFull         atomic.Int64 // when a transaction last failed for that reason, Unix time
	insecureByPolicy *sync.Map    // by the digest of a policy, whether it is insecure
}

var (
	_ coordinator.Store    = (*Writer)(nil)
	_ coordinator.LogStore = (*Writer)(nil)
)

// OpenWriter returns a writer on a migrated database. It connects in the
// background, and again whenever a connection is lost; the error is about dsn
// alone. A logger of nil discards.
func OpenWriter(ctx context.Context, dsn string, logger *slog.Logger) (*Writer, error) {
	return openWriter(ctx, dsn, logger, writerTimeouts)
}

func openWriter(ctx context.Context, dsn string, logger *slog.Logger, p timeouts) (*Writer, error) {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	pool, watch, err := openWatched(ctx, dsn, settings{
		role: writerRole, searchPath: schema, name: "reprosign-coordinator",
		connections: writerConnections, timeouts: p, forceIndexScans: true,
	})
	if err != nil {
		return nil, err
	}
	return &Writer{pool: pool, watch: watch, log: logger, timeouts: p, insecureByPolicy: new(sync.Map)}, nil
}

// Close ends all connections. It waits for those in use.
func (w *Writer) Close() {
	w.watch.stop()
	w.pool.Close()
}

// Reachable says why no server that can be written to has answered lately. It does not wait, and
// neither load nor locks make it fail.
func (w *Writer) Reachable() error { return w.watch.fault() }

// Now returns the database's time.
func (w *Writer) Now(ctx context.Context) (time.Time, error) {
	var now time.Time
	err := w.pool.QueryRow(ctx, `SELECT clock_timestamp()`).Scan(&now)
	return now, wrap("reading the database's time", err)
}

type settings struct {
	role, searchPath, name string
	connections            int32
	timeouts               timeouts
	dial                   pgconn.DialFunc // nil means [dial]
	readOnly               bool            // and never writes: any server will do
	// forceIndexScans: every query finds its rows by an index. Until the first ANALYZE the
	// planner takes a table that has just been filled for a small one, or an array
	// of keys for most of a table, and reads it whole, for every batch again. Nor
	// by a bitmap: that visits every row that has left a queue since the last
	// vacuum, each time anew, where an index scan marks them as gone.
	forceIndexScans bool
}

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
	// Not as parameters of the connection, which poolers refuse or drop.
	conn.AfterConnect = func(ctx context.Context, c *pgconn.PgConn) error {
		ctx, cancel := context.WithTimeout(ctx, s.timeouts.connect)
		defer cancel()
		if _, err := c.Exec(ctx, s.session()).ReadAll(); err != nil {
			return &sessionError{err}
		}
		return nil
	}
	if !s.readOnly {
		// Of several servers the one that can be written to, even when that changes.
		conn.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
		usable := conn.OnPgError
		conn.OnPgError = func(c *pgconn.PgConn, err *pgconn.PgError) bool {
			if err.Code == codeReadOnly {
				tracer.resetPool()
				return false
			}
			return usable(c, err)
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
		// Pinned, so that nobody who may create objects elsewhere can put one before ours.
		{"search_path", s.searchPath + ", pg_temp"},
		{"application_name", s.name},
		{"client_min_messages", "warning"}, // see recordCancelledWait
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
		// Else the sessions of a machine that is gone take up connections for two hours.
		{"tcp_keepalives_idle", fmt.Sprint((deadPeerTimeout / 3).Seconds())},
		{"tcp_keepalives_interval", fmt.Sprint((deadPeerTimeout / 3).Seconds())},
		{"tcp_user_timeout", fmt.Sprint(deadPeerTimeout.Milliseconds())},
	}
	if s.role == "" {
		// Between two migrations: then another process may have the lock.
		set = append(set, [2]string{"idle_session_timeout", fmt.Sprint(s.timeouts.idleTx.Milliseconds())})
	} else {
		set = append(
			set,
			[2]string{"role", s.role},
			// The planner takes the entries of a bundle for thousands and starts workers
			// for them, which takes fifty times as long as reading the entries.
			[2]string{"max_parallel_workers_per_gather", "0"},
			// To compile a query for a page takes longer than to answer it.
			[2]string{"jit", "off"},
		)
	}
	if s.forceIndexScans {
		for _, way := range []string{"enable_seqscan", "enable_hashjoin", "enable_mergejoin", "enable_bitmapscan"} {
			set = append(set, [2]string{way, "off"})
		}
		set = append(set, [2]string{"plan_cache_mode", "force_generic_plan"}) // there is one plan, whatever the keys
	}
	calls := make([]string, len(set))
	for i, name := range set {
		calls[i] = fmt.Sprintf("set_config('%s', '%s', false)", name[0], name[1])
	}
	// This is for migrations, and for statements outside of a transaction.
	calls = append(calls, "set_config('synchronous_commit', "+safeCommit+", false)")
	// The SELECT itself would have the server's default level, and a standby refuses serializable.
	return "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SELECT " + strings.Join(calls, ", ")
}
