//go:build e2e

package upgrade_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Conditions on tables, for [rows].
const (
	allTables    = `true`
	signedTables = `EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgname IN ('append_only', 'signed_anew'))`
)

// row is a row of a table, by column.
type row map[string]any

// droppedColumns lists, by table, the columns that a migration has dropped because they only
// copied other stored data.
var droppedColumns = map[string][]string{"openings": {"max_dissent", "settles_at"}}

// rows returns the rows of the tables that meet condition, by table name, without droppedColumns.
func rows(t *testing.T, postgres *postgres.Postgres, condition string) map[string][]row {
	t.Helper()
	text, err := postgres.Query(t.Context(), harness.ReleasedDatabase, `
		SELECT format('SELECT %L, to_jsonb(r) FROM reprosign.%I r', relname, relname)
		  FROM pg_class c WHERE relnamespace = 'reprosign'::regnamespace AND relkind = 'r' AND `+condition+` \gexec`)
	testkit.Check(t, err)
	tables := map[string][]row{}
	for line := range strings.Lines(text) {
		table, data, _ := strings.Cut(line, "|")
		var r row
		if err := json.Unmarshal([]byte(data), &r); err != nil {
			t.Fatalf("row of %s: %v", table, err)
		}
		for _, column := range droppedColumns[table] {
			delete(r, column)
		}
		tables[table] = append(tables[table], r)
	}
	return tables
}

// wantKept checks that now contains every row of before, ignoring new columns.
func wantKept(t *testing.T, before, now map[string][]row) {
	t.Helper()
	for table, stored := range before {
		kept := map[string]bool{}
		for _, r := range now[table] {
			maps.DeleteFunc(r, func(column string, _ any) bool { _, old := stored[0][column]; return !old })
			kept[fmt.Sprint(r)] = true
		}
		for _, r := range stored {
			if !kept[fmt.Sprint(r)] {
				t.Errorf("%s: a row is lost or changed: %.300s", table, fmt.Sprint(r))
			}
		}
	}
}
