// Package storetest gives tests a database with the coordinator's schema, and open connections.
//
// To copy a database and to plan every query in new sessions takes three times as long as most
// tests. So tests [Borrow] a database, and only those that change more than rows need a [New] one.
package storetest

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/operate/box/boxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Database is a migrated database with open connections.
type Database struct {
	DSN    string
	Writer *store.Writer
	Reader *store.Reader
	Owner  *pgxpool.Pool // may do what no program does
}

// idle are the databases that no test has borrowed now.
var idle struct {
	sync.Mutex

	databases []Database
}

// Main is [boxtest.Main] for tests that borrow databases.
func Main(m *testing.M) { boxtest.Main(closingIdle{m}) }

// closingIdle closes the idle databases after the tests, before the search for leaked goroutines.
type closingIdle struct{ m *testing.M }

func (c closingIdle) Run() int {
	code := c.m.Run()
	for _, db := range idle.databases {
		db.close()
	}
	return code
}

// Migrate creates the schema. It is an argument for [boxtest.Database].
func Migrate(dsn string) error { return store.Migrate(context.Background(), dsn) }

// New returns a new database that ends with the test.
func New(t testing.TB) Database {
	t.Helper()
	return Open(t, boxtest.Database(t, Migrate))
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

// Borrow returns a database with the rows of a new one, for this test alone. A later test gets it
// again, so the test must not change its schema or settings, or close its connections.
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
			return // it may have left anything behind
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

// withoutCleanup is a test whose resources outlast it.
type withoutCleanup struct{ testing.TB }

func (withoutCleanup) Cleanup(func()) {}
