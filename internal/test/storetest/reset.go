package storetest

import (
	"context"
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// reset restores the rows that a borrowed database had when it was new.
func (db Database) reset(t testing.TB) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context())
	// The server may still commit a statement that the test has cancelled.
	testkit.Await(t, "the end of the test's transactions", func() error {
		var running []string
		testkit.Check(t, db.Owner.QueryRow(ctx, `
			SELECT array_agg(query) FROM pg_stat_activity
			 WHERE datname = current_database() AND backend_type = 'client backend'
			   AND state <> 'idle' AND pid <> pg_backend_pid()`).Scan(&running))
		if len(running) > 0 {
			return fmt.Errorf("still running: %q", running)
		}
		return nil
	})
	_, err := db.Owner.Exec(ctx, `CALL pristine.reset()`)
	testkit.Check(t, err)
}

// defineReset defines the procedure pristine.reset, which restores every table and sequence
// to its state at the time of the definition. The procedure runs with
// session_replication_role = replica, so the triggers of append-only tables and foreign
// keys do not fire.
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
