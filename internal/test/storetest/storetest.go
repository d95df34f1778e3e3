// Package storetest gives tests a database with the coordinator's schema, and open
// connections.
//
// Copying a database and planning every query in new sessions takes three times as long as
// most tests. So tests should [Borrow] a database, and call [New] only if they change more
// than rows.
package storetest

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Database is a migrated database with open connections.
type Database struct {
	DSN    string
	Writer *store.Writer
	Reader *store.Reader
	Owner  *pgxpool.Pool // connects as the owner, with privileges that the programs lack
}

// idle holds the databases that are available for [Borrow].
var idle struct {
	sync.Mutex

	databases []Database
}

// Main is [postgrestest.Main] for tests that borrow databases.
func Main(m *testing.M) { postgrestest.Main(closingIdle{m}) }

// closingIdle closes the idle databases after the tests, before the search for leaked goroutines.
type closingIdle struct{ m *testing.M }

func (c closingIdle) Run() int {
	code := c.m.Run()
	for _, db := range idle.databases {
		db.close()
	}
	return code
}

// Migrate creates the schema. It is an argument for [postgrestest.Database].
func Migrate(dsn string) error { return store.Migrate(context.Background(), dsn) }

// New returns a new database that lasts until the test ends.
func New(t testing.TB) Database {
	t.Helper()
	return Open(t, postgrestest.Database(t, Migrate))
}

// Open connects to a migrated database until the test ends.
func Open(t testing.TB, dsn string) Database {
	t.Helper()
	ctx := context.WithoutCancel(t.Context())
	db := Database{
		DSN:    dsn,
		Writer: testkit.Must(store.OpenWriter(ctx, dsn, nil)),
		Reader: testkit.Must(store.OpenReader(ctx, dsn)),
		Owner:  testkit.Must(pgxpool.New(ctx, dsn+" search_path=reprosign,pg_temp")),
	}
	t.Cleanup(db.close)
	return db
}

func (db Database) close() {
	db.Owner.Close()
	db.Reader.Close()
	db.Writer.Close()
}

// Borrow returns a database for the exclusive use of this test, with the same rows as a new
// database. A later test will reuse it, so the test must not change its schema or settings,
// or close its connections.
func Borrow(t testing.TB) Database {
	t.Helper()
	db, ok := takeIdle()
	if !ok {
		db = New(withoutCleanup{t})
		_, err := db.Owner.Exec(t.Context(), defineReset)
		testkit.Check(t, err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			return // a failed test may have left it in any state
		}
		db.reset(t)
		idle.Lock()
		defer idle.Unlock()
		idle.databases = append(idle.databases, db)
	})
	return db
}

func takeIdle() (Database, bool) {
	idle.Lock()
	defer idle.Unlock()
	last := len(idle.databases) - 1
	if last < 0 {
		return Database{}, false
	}
	db := idle.databases[last]
	idle.databases = idle.databases[:last]
	return db, true
}

// withoutCleanup wraps a test and ignores its cleanups, so that resources outlive the test.
type withoutCleanup struct{ testing.TB }

func (withoutCleanup) Cleanup(func()) {}
