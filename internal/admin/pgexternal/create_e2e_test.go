//go:build e2e

package pgexternal

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// managed is a server that requires passwords, and whose admin is no superuser.
type managed struct {
	*postgres.Postgres

	admin Admin
}

func (m managed) query(t *testing.T, db, sql string) string {
	t.Helper()
	out, err := m.Query(t.Context(), db, sql)
	testkit.Check(t, err)
	return out
}

// state returns all that a refusal must leave as it is.
func (m managed) state(t *testing.T) string {
	t.Helper()
	return m.query(t, "postgres", "SELECT * FROM pg_authid ORDER BY oid; SELECT datname, datdba, datacl FROM pg_database ORDER BY oid")
}

func TestE2EAServerGetsOneInstallation(t *testing.T) {
	m := managed{Postgres: postgrestest.Postgres(t)}
	m.admin = testkit.Must(parseAdmin(m.DSN("postgres", "admin") + " password=right"))
	testkit.Check(t, os.WriteFile(m.query(t, "postgres", "SHOW hba_file"), []byte("local all postgres trust\nlocal all all scram-sha-256\n"), 0o600))
	m.query(t, "postgres", "SELECT pg_reload_conf(); CREATE ROLE admin LOGIN CREATEROLE CREATEDB PASSWORD 'right'; CREATE DATABASE reprosign OWNER admin")
	t.Run("refusals change nothing", m.testRefusals)
	t.Run("only the same passwords continue", m.testCreate)
}

func (m managed) testRefusals(t *testing.T) {
	for _, test := range []struct{ do, undo, want string }{
		{"ALTER ROLE admin PASSWORD 'other'", "ALTER ROLE admin PASSWORD 'right'", codeWrongPassword},
		{"ALTER ROLE admin NOCREATEDB", "ALTER ROLE admin CREATEDB", "may not create"},
		{"CREATE ROLE reprosign_coordinator", "DROP ROLE reprosign_coordinator", "it has the roles reprosign_coordinator"},
		{"CREATE TABLE theirs ()", "DROP TABLE theirs", "has tables"},
		{"ALTER DATABASE reprosign OWNER TO postgres", "ALTER DATABASE reprosign OWNER TO admin", "does not belong to admin"},
	} {
		m.query(t, database, test.do)
		before := m.state(t)
		if err := m.admin.Create(t.Context(), NewPasswords()); err == nil || !strings.Contains(err.Error(), test.want) || m.state(t) != before {
			t.Fatalf("after %s: got %v, want %q and no change", test.do, err, test.want)
		}
		m.query(t, database, test.undo)
	}
}

func (m managed) testCreate(t *testing.T) {
	ctx := t.Context()
	ours := NewPasswords()
	testkit.Check(t, m.admin.Create(ctx, ours))
	testkit.Check(t, store.Migrate(ctx, m.admin.dsnActingAs(owner)+" password=right"))
	if got := m.query(t, database, "SELECT DISTINCT tableowner FROM pg_tables WHERE schemaname = 'reprosign'"); got != owner {
		t.Errorf("the tables belong to %q", got)
	}
	before := m.state(t)
	testkit.Check(t, m.admin.Create(ctx, ours))
	if err := m.admin.Create(ctx, NewPasswords()); !errors.Is(err, ErrOccupied) || m.state(t) != before {
		t.Errorf("another installation: got %v, want %v and no change", err, ErrOccupied)
	}
	if err := m.admin.Address.CheckLogins(ctx, nil, NewPasswords()); codeOf(err) != codeWrongPassword {
		t.Errorf("other passwords: %v", err)
	}

	m.query(t, "postgres", "ALTER DATABASE reprosign RENAME TO damaged")
	m.admin.Address.Host = t.TempDir() + "," + m.admin.Address.Host // a server that is down
	testkit.Check(t, m.admin.Check(ctx, ours))
	testkit.Check(t, m.admin.Create(ctx, ours))
	testkit.Check(t, m.admin.Address.CheckLogins(ctx, nil, ours))
	if got := testkit.Must(m.admin.Risks(ctx)); got != (Risks{NoStandby: true}) {
		t.Errorf("without a synchronous standby: got %+v", got)
	}
	m.query(t, "postgres", "ALTER SYSTEM SET fsync = off; SELECT pg_reload_conf()")
	testkit.Eventually(t, "fsync = off to be noticed", func() bool { return testkit.Must(m.admin.Risks(ctx)).NoFsync })
}
