package dashboard_test

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/box/boxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) {
	// The pools of idle databases are open until the end. The dashboard itself opens none.
	boxtest.Main(m, goleak.IgnoreTopFunction("github.com/jackc/pgx/v5/pgxpool.(*Pool).backgroundHealthCheck"))
}

func migrate(dsn string) error { return store.Migrate(context.Background(), dsn) }

// database is a migrated database with open connections.
type database struct {
	writer *store.Writer
	reader *store.Reader
	owner  *pgxpool.Pool // may do what no program does
}

// openDatabase returns a new database that ends with the test.
func openDatabase(t testing.TB) database {
	t.Helper()
	dsn, ctx := boxtest.Database(t, migrate), context.WithoutCancel(t.Context())
	writer, err := store.OpenWriter(ctx, dsn, nil)
	testkit.Check(t, err)
	t.Cleanup(writer.Close)
	reader, err := store.OpenReader(ctx, dsn)
	testkit.Check(t, err)
	t.Cleanup(reader.Close)
	owner, err := pgxpool.New(ctx, dsn)
	testkit.Check(t, err)
	t.Cleanup(owner.Close)
	return database{writer, reader, owner}
}

// idle are the databases that no test uses now.
var idle struct {
	sync.Mutex

	databases []database
}

// borrowDatabase returns a database with the rows of a new one, for this test alone. The test must
// not change the schema. To copy a database and to plan every query in new sessions takes three
// times as long as most tests, so the next test gets it again.
func borrowDatabase(t testing.TB) database {
	t.Helper()
	db, ok := takeIdle()
	if !ok {
		db = openDatabase(withoutCleanup{t})
		_, err := db.owner.Exec(t.Context(), defineReset)
		testkit.Check(t, err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			return // it may have left anything behind
		}
		_, err := db.owner.Exec(context.WithoutCancel(t.Context()), `CALL pristine.reset()`)
		testkit.Check(t, err)
		idle.Lock()
		defer idle.Unlock()
		idle.databases = append(idle.databases, db)
	})
	return db
}

func takeIdle() (db database, ok bool) {
	idle.Lock()
	defer idle.Unlock()
	if len(idle.databases) == 0 {
		return database{}, false
	}
	db, idle.databases = idle.databases[0], idle.databases[1:]
	return db, true
}

// withoutCleanup is a test whose resources stay until the cluster ends.
type withoutCleanup struct{ testing.TB }

func (withoutCleanup) Cleanup(func()) {}

// defineReset defines a procedure that restores every table and sequence to what it is now. As a
// replica it fires no triggers, so neither append-only tables nor foreign keys refuse.
const defineReset = `
	CREATE SCHEMA pristine;
	DO $$
	DECLARE
	    name text;
	    filled boolean;
	    steps text;
	BEGIN
	    SELECT string_agg(format('PERFORM setval(%L, %s, %L);', 'reprosign.' || sequencename, COALESCE(last_value, start_value), last_value IS NOT NULL), ' ')
	      INTO steps FROM pg_sequences WHERE schemaname = 'reprosign';
	    FOR name IN SELECT tablename FROM pg_tables WHERE schemaname = 'reprosign' LOOP
	        steps := steps || format('DELETE FROM reprosign.%I;', name);
	        EXECUTE format('SELECT EXISTS (SELECT FROM reprosign.%I)', name) INTO filled;
	        IF filled THEN
	            EXECUTE format('CREATE TABLE pristine.%1$I AS TABLE reprosign.%1$I', name);
	            steps := steps || format('INSERT INTO reprosign.%1$I OVERRIDING SYSTEM VALUE TABLE pristine.%1$I;', name);
	        END IF;
	    END LOOP;
	    EXECUTE format('CREATE PROCEDURE pristine.reset() LANGUAGE plpgsql SET session_replication_role = replica AS %L', 'BEGIN ' || steps || ' END');
	END
	$$`
