package postgres_test

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/internal/admin/postgres"
)

// Start a private PostgreSQL with one database.
func Example() {
	ctx := context.Background()
	pg, err := postgres.StartPostgres(ctx, postgres.Options{Dir: "/var/lib/reprosign/postgres", Durable: true})
	if err != nil {
		panic(err)
	}
	if err := pg.EnsureDatabase(ctx, "reprosign"); err != nil {
		panic(err)
	}
	fmt.Println(pg.DSN("reprosign", "postgres")) // for store.Migrate and store.OpenWriter
	if err := pg.Stop(); err != nil {
		panic(err)
	}
}
