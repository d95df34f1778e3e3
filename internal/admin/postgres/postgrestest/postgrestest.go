// Package postgrestest gives tests a real PostgreSQL.
//
// Call [Main] in TestMain, and [Database] in each test that needs a database:
//
//	func TestMain(m *testing.M) { Main(m) }
//
//	func TestVotesAreAppendOnly(t *testing.T) {
//		dsn := Database(t, store.Migrate)
//		…
//	}
//
// All tests of a test binary share one temporary PostgreSQL cluster. It starts with the first
// test that needs it and ends with the binary, even if that is killed. Each test gets its own
// database, a copy of one that was migrated once.
//
// If PostgreSQL is not installed the tests fail, and say what to install. They are not
// skipped, because nobody would notice.
package postgrestest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"reflect"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// superuser is the database user that tests connect as.
const superuser = "postgres"

// maxParallel limits the tests that run at once, because they all share one cluster.
const maxParallel = 6

// shared is the one cluster of this test binary. It is a variable of the
// package because tests of one binary have nothing else in common: the testing
// package passes nothing from TestMain to a test.
var shared cluster

// cluster is a PostgreSQL server that starts when it is first needed, with the
// templates made on it so far.
type cluster struct {
	start    sync.Once
	postgres *postgres.Postgres
	err      error

	databases atomic.Int64 // made so far, for their names

	mu        sync.Mutex
	templates map[uintptr]string // by the code of the migrate function
}

// Main runs all tests and exits. Call it in TestMain. It stops the cluster, and exits with an
// error if goroutines are still running after the tests.
func Main(m goleak.TestingM) {
	// The command line is parsed later, and still overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(min(runtime.GOMAXPROCS(0), maxParallel))); err != nil {
		panic(err)
	}
	code := m.Run()
	if err := shared.stop(); err != nil {
		fmt.Fprintln(os.Stderr, "stopping the test cluster:", err)
		code = max(code, 1)
	}
	if err := goleak.Find(testkit.IgnoreFinalizers()); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, "after all tests:", err)
		code = 1
	}
	os.Exit(code)
}

// Database returns the DSN of a new database for this test, with a superuser. The database is
// deleted when the test ends.
//
// migrate gets the DSN of a template database and creates the tables there. It must close its
// connections. It is called once for each test binary; further databases are copies of the
// template. migrate must be a function at the top level, not a closure, because closures from
// the same line of code cannot be told apart. If migrate is nil, the database is empty.
func Database(t testing.TB, migrate func(dsn string) error) string {
	t.Helper()
	postgres, err := shared.running()
	if err != nil {
		t.Fatalf("starting PostgreSQL for tests: %v", err)
	}
	template, err := shared.template(t.Context(), migrate)
	if err != nil {
		t.Fatalf("preparing the template database: %v", err)
	}
	name := shared.nextName("test")
	// File by file it takes less time than page by page.
	if _, err := postgres.Query(t.Context(), superuser, fmt.Sprintf("CREATE DATABASE %s TEMPLATE %s STRATEGY FILE_COPY", name, template)); err != nil {
		t.Fatalf("copying database %s: %v", template, err)
	}
	t.Cleanup(func() {
		if _, err := postgres.Query(context.Background(), superuser, fmt.Sprintf("DROP DATABASE %s WITH (FORCE)", name)); err != nil {
			t.Errorf("dropping the test's database: %v", err)
		}
	})
	return postgres.DSN(name, superuser)
}

// Postgres starts a cluster for this test only, which ends with the test. It is for tests that
// crash or restart the server. Commits survive a crash.
func Postgres(t testing.TB) *postgres.Postgres {
	t.Helper()
	postgres, err := postgres.StartPostgres(t.Context(), postgres.Options{Durable: true})
	if err != nil {
		t.Fatalf("starting PostgreSQL for the test: %v", err)
	}
	t.Cleanup(func() {
		if err := postgres.Stop(); err != nil {
			t.Error(err)
		}
	})
	return postgres
}

// Address returns a local TCP address that is reserved for this test: see [postgres.ReserveAddress].
func Address(t testing.TB) string {
	t.Helper()
	// Not the test's context: that ends before the cleanup of the servers.
	ctx, release := context.WithCancel(context.WithoutCancel(t.Context()))
	t.Cleanup(release)
	address, err := postgres.ReserveAddress(ctx)
	testkit.Check(t, err)
	return address
}

// running returns the cluster's server, started at the first call.
func (c *cluster) running() (*postgres.Postgres, error) {
	c.start.Do(func() {
		// Not a test's context: the cluster outlives the test that needs it first.
		c.postgres, c.err = postgres.StartPostgres(context.Background(), postgres.Options{})
	})
	return c.postgres, c.err
}

// stop ends the server if it was ever started.
func (c *cluster) stop() error {
	c.start.Do(func() {})
	if c.postgres == nil {
		return nil
	}
	return c.postgres.Stop()
}

func (c *cluster) nextName(kind string) string {
	return fmt.Sprintf("%s_%d", kind, c.databases.Add(1))
}

// template returns the name of the database that migrate prepared, preparing
// it at the first call. A failed attempt is repeated by the next test.
func (c *cluster) template(ctx context.Context, migrate func(dsn string) error) (string, error) {
	if migrate == nil {
		return "template1", nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	key := reflect.ValueOf(migrate).Pointer()
	if name, ok := c.templates[key]; ok {
		return name, nil
	}
	name := c.nextName("template")
	if err := c.postgres.EnsureDatabase(ctx, name); err != nil {
		return "", err
	}
	if err := migrate(c.postgres.DSN(name, superuser)); err != nil {
		return "", err
	}
	if c.templates == nil {
		c.templates = make(map[uintptr]string)
	}
	c.templates[key] = name
	return name, nil
}
