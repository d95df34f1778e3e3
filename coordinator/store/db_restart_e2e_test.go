//go:build e2e

package store_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ECrashOfTheDatabaseIsSurvived(t *testing.T) {
	t.Parallel()
	p := newPostgres(t)
	w := fixtureOn(t, migrated(t, p))
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "file.deb")
	topics, err := w.writer.Listen(t.Context())
	testkit.Check(t, err)
	awaitAllTopics(t, topics)
	w.ingest(w.vote(r.ID, "alpha", b))

	testkit.Check(t, p.Crash())
	vote := w.vote(r.ID, "beta", b)
	if _, err := w.writer.Ingest(t.Context(), []coordinator.Incoming{vote}); !errors.Is(err, coordinator.ErrUnavailable) {
		t.Fatalf("ingest without a database: %v, want ErrUnavailable", err)
	}
	if _, err := w.reader.View(t.Context(), r.ID); !errors.Is(err, coordinator.ErrUnavailable) {
		t.Fatalf("reading without a database: %v, want ErrUnavailable", err)
	}
	testkit.Check(t, p.Restart(t.Context()))
	testkit.Eventually(t, "the vote after the restart", func() bool {
		_, err := w.writer.Ingest(t.Context(), []coordinator.Incoming{vote})
		return err == nil
	})
	if n := w.count(`SELECT count(*) FROM statements`); n != 2 {
		t.Errorf("%d statements after the crash, want 2", n)
	}
	awaitAllTopics(t, topics) // heard again after the reconnection
}
