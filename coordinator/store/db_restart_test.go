package store_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func newPostgres(t testing.TB) *postgres.Postgres { return postgrestest.Postgres(t) }

// migrated creates and migrates a database on p, and returns its DSN.
func migrated(t testing.TB, p *postgres.Postgres) string {
	t.Helper()
	testkit.Check(t, p.EnsureDatabase(t.Context(), "reprosign"))
	dsn := p.DSN("reprosign", "postgres")
	testkit.Check(t, storetest.Migrate(dsn))
	return dsn
}
