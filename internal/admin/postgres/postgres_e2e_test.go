//go:build e2e

package postgres_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/admin/postgres"
)

func TestE2EDurableClusterKeepsItsDataOverStops(t *testing.T) {
	t.Parallel()
	// A directory that needs quoting in a DSN and does not exist yet.
	dir := filepath.Join(shortDir(t), "state of the 'box'", "pg")
	first := start(t, postgres.Options{Dir: dir, Durable: true})
	if got := query(t, first, "postgres", "SHOW fsync; SHOW synchronous_commit; SHOW full_page_writes"); got != "on\non\non" {
		t.Errorf("settings: got %q", got)
	}
	if err := first.EnsureDatabase(t.Context(), "re\"pro'sign"); err != nil {
		t.Fatal(err)
	}
	query(t, first, "re\"pro'sign", "CREATE TABLE kept (n int); INSERT INTO kept VALUES (7)")
	dsn := first.DSN("re\"pro'sign", "postgres")
	stop(t, first)

	second := start(t, postgres.Options{Dir: dir, Durable: true})
	if err := second.EnsureDatabase(t.Context(), "re\"pro'sign"); err != nil {
		t.Errorf("ensuring a database that exists: %v", err)
	}
	if got := query(t, second, "re\"pro'sign", "SELECT n FROM kept"); got != "7" {
		t.Errorf("row after a new start: got %q, want 7", got)
	}
	if diff := cmp.Diff(dsn, second.DSN("re\"pro'sign", "postgres")); diff != "" {
		t.Errorf("DSN changed (-first +second):\n%s", diff)
	}
}

func TestE2ECommittedRowsSurviveACrash(t *testing.T) {
	t.Parallel()
	pg := start(t, postgres.Options{Dir: filepath.Join(shortDir(t), "pg"), Durable: true})
	query(t, pg, "postgres", "CREATE TABLE kept (n int); INSERT INTO kept VALUES (1)")
	exited := pg.Exited()
	if err := pg.Crash(); err != nil {
		t.Fatal(err)
	}
	<-exited
	if _, err := pg.Query(t.Context(), "postgres", "SELECT 1"); err == nil {
		t.Error("a crashed server answered")
	}
	if err := pg.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := query(t, pg, "postgres", "SELECT n FROM kept"); got != "1" {
		t.Errorf("row after the crash: got %q, want 1", got)
	}
	// And a restart of a server that runs.
	if err := pg.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := query(t, pg, "postgres", "SELECT n FROM kept"); got != "1" {
		t.Errorf("row after the restart: got %q, want 1", got)
	}
}

func TestE2EOneDirectoryHasOneOwner(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(shortDir(t), "pg")
	start(t, postgres.Options{Dir: dir})
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // do not wait for the first to go away
	_, err := postgres.StartPostgres(ctx, postgres.Options{Dir: dir})
	if err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("second start on %s: got error %v", dir, err)
	}
}

func TestE2EStalePidFileThatNamesALiveProcessIsRemoved(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(shortDir(t), "pg")
	pidFile := filepath.Join(dir, "data", "postmaster.pid")
	first := start(t, postgres.Options{Dir: dir, Durable: true})
	text, err := os.ReadFile(pidFile)
	if err != nil {
		t.Fatal(err)
	}
	stop(t, first)
	// What a killed server leaves. Meanwhile its number belongs to another
	// process of the same user, as happens when a container starts again.
	stranger := start(t, postgres.Options{})
	pid, _, _ := strings.Cut(query(t, stranger, "postgres", "SELECT pg_read_file('postmaster.pid')"), "\n")
	_, rest, _ := strings.Cut(string(text), "\n")
	if err := os.WriteFile(pidFile, []byte(pid+"\n"+rest), 0o600); err != nil {
		t.Fatal(err)
	}
	owner, err := os.Stat(filepath.Join(dir, "data"))
	if err != nil {
		t.Fatal(err)
	}
	stat := owner.Sys().(*syscall.Stat_t)
	if err := os.Chown(pidFile, int(stat.Uid), int(stat.Gid)); err != nil {
		t.Fatal(err)
	}
	second := start(t, postgres.Options{Dir: dir, Durable: true})
	if got := query(t, second, "postgres", "SHOW data_directory"); got != filepath.Join(dir, "data") {
		t.Errorf("data directory: got %s", got)
	}
}

func TestE2EServerStartedByOtherMeansIsLeftAlone(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(shortDir(t), "pg")
	start(t, postgres.Options{Dir: dir})
	// Without the lock file this box cannot know it by the lock.
	if err := os.Remove(filepath.Join(dir, "lock")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "lock"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := postgres.StartPostgres(t.Context(), postgres.Options{Dir: dir})
	if err == nil || !strings.Contains(err.Error(), "reprosign did not start; stop it first") {
		t.Errorf("got error %v", err)
	}
}

func TestE2EUnfinishedClusterIsMadeAnew(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(shortDir(t), "pg")
	stop(t, start(t, postgres.Options{Dir: dir}))
	if err := os.Rename(filepath.Join(dir, "data"), filepath.Join(dir, "data.new")); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(dir, "data.new", "global", "pg_control")); err != nil {
		t.Fatal(err)
	}
	start(t, postgres.Options{Dir: dir})
}
