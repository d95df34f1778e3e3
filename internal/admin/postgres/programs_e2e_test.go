//go:build e2e

package postgres_test

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres"
)

func TestE2EDataStaysWithItsVersionIfTheMoveToANewerOneFails(t *testing.T) {
	dir := filepath.Join(shortDir(t), "pg")
	first := start(t, postgres.Options{Dir: dir, Durable: true})
	query(t, first, "postgres", "CREATE TABLE kept (n int); INSERT INTO kept VALUES (7)")
	stop(t, first)
	t.Setenv("PG_BINDIR", fakePrograms(t, "postgres (PostgreSQL) 98.1")) // these make no cluster
	var log bytes.Buffer
	second := start(t, postgres.Options{Dir: dir, Durable: true, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if got := query(t, second, "postgres", "SELECT n FROM kept"); got != "7" {
		t.Errorf("row after the failed move: got %q, want 7", got)
	}
	if !strings.Contains(log.String(), "upgrading the private database failed") {
		t.Errorf("nobody is told:\n%s", log.String())
	}
}
