//go:build e2e

package sequencer_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

// A real dump of a real database is put back, as somebody would at night, and
// the coordinator is started over it; then the newest copy comes back.
func TestE2EARestoredBackupIsNotSignedUntilTheNewestCopyIsBack(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 2)
	c := connect(t, w.dsn)
	q := w.open(t, w.writer)
	addLeaves(t, c, "first history", 300)
	drain(t, q)
	backup := filepath.Join(t.TempDir(), "backup.sql")
	run(t, "pg_dump", "--format=plain", "--file="+backup, "--dbname="+w.dsn)
	addLeaves(t, c, "first history", 40)
	drain(t, q)

	restored := postgrestest.Database(t, nil)
	run(t, "psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-d", restored, "-f", backup)
	addLeaves(t, connect(t, restored), "another history", 5)
	f := openWriter(t, restored)
	for range 2 {
		if err := w.open(t, f).Drain(t.Context()); !errors.Is(err, coordinator.ErrForked) {
			t.Fatalf("over the backup: %v, want ErrForked", err)
		}
	}
	wantUnpublished(t, f, 300)
	// The newest copy is there after all.
	addLeaves(t, c, "first history", 5)
	drain(t, w.open(t, openWriter(t, w.dsn)))
	if leaves := verifyLog(t, w.dsn, w.Log.Key, q); len(leaves) != 345 {
		t.Errorf("%d entries are public, want 345", len(leaves))
	}
}
