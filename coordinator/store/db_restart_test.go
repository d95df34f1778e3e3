package store_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/operate/box"
	"github.com/reprosign/reprosign/internal/operate/box/boxtest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func newPostgres(t testing.TB) *box.Postgres { return boxtest.Postgres(t) }

// migrated creates and migrates a database on p, and returns its DSN.
func migrated(t testing.TB, p *box.Postgres) string {
	t.Helper()
	testkit.Check(t, p.EnsureDatabase(t.Context(), "reprosign"))
	dsn := p.DSN("reprosign", "postgres")
	testkit.Check(t, storetest.Migrate(dsn))
	return dsn
}
