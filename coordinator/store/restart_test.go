package store_test

import (
	"context"
	"testing"
	"time"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/box"
	"github.com/reprosign/reprosign/internal/box/boxtest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func newPostgres(t testing.TB) *box.Postgres { return boxtest.Postgres(t) }

// migrated returns the DSN of a migrated database on a cluster of the test's own.
func migrated(t testing.TB, p *box.Postgres) string {
	t.Helper()
	testkit.Check(t, p.EnsureDatabase(t.Context(), "reprosign"))
	dsn := p.DSN("reprosign", "postgres")
	testkit.Check(t, storetest.Migrate(dsn))
	return dsn
}

func awaitAllTopics(t *testing.T, topics <-chan coordinator.Topic) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	seen := map[coordinator.Topic]bool{}
	for len(seen) < 8 {
		select {
		case topic := <-topics:
			seen[topic] = true
		case <-ctx.Done():
			t.Fatalf("topics heard: %v", seen)
		}
	}
}
