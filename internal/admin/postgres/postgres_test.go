package postgres_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) {
	if dir, ok := os.LookupEnv(ownerVariable); ok {
		runOwner(dir)
		return
	}
	goleak.VerifyTestMain(m, testkit.IgnoreFinalizers())
}

// shortDir is a test directory whose path leaves room for a socket name;
// t.TempDir holds the test's name and may not.
func shortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp(postgres.TemporaryRoot(), "box-") //nolint:usetesting // see above
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	// As root, another user must pass through it.
	if err := os.Chmod(dir, 0o711); err != nil {
		t.Fatal(err)
	}
	return dir
}

func start(t *testing.T, opts postgres.Options) *postgres.Postgres {
	t.Helper()
	pg, err := postgres.StartPostgres(t.Context(), opts)
	if err != nil {
		t.Fatalf("starting: %v", err)
	}
	t.Cleanup(func() { stop(t, pg) })
	return pg
}

func stop(t *testing.T, pg *postgres.Postgres) {
	t.Helper()
	if err := pg.Stop(); err != nil {
		t.Errorf("stopping: %v", err)
	}
}

func query(t *testing.T, pg *postgres.Postgres, db, sql string) string {
	t.Helper()
	rows, err := pg.Query(t.Context(), db, sql)
	if err != nil {
		t.Fatalf("running %q: %v", sql, err)
	}
	return rows
}

func TestThrowAwayClusterLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	pg := start(t, postgres.Options{})
	if got := query(t, pg, "postgres", "SHOW fsync; SHOW synchronous_commit; SHOW listen_addresses"); got != "on\noff\n" {
		t.Errorf("settings: got %q", got)
	}
	dir := query(t, pg, "postgres", "SHOW unix_socket_directories")
	info, err := os.Stat(dir)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode().Perm() != 0o700 {
		t.Errorf("mode of the socket directory: got %v, want 0700", info.Mode())
	}
	exited := pg.Exited()
	stop(t, pg)
	<-exited
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("directory after stop: got error %v, want none left", err)
	}
	stop(t, pg) // a second stop does nothing
	if err := pg.Restart(t.Context()); err == nil {
		t.Error("restarting a stopped cluster succeeded")
	}
	if err := pg.Crash(); err == nil {
		t.Error("crashing a stopped cluster succeeded")
	}
}

func TestUnusableDirectoriesAreRefused(t *testing.T) {
	t.Parallel()
	base := shortDir(t)
	long := filepath.Join(base, strings.Repeat("d", postgres.MaxPostgresDir))
	foreign := filepath.Join(base, "foreign")
	if err := os.Mkdir(foreign, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(foreign, "thesis.tex"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ name, dir, want string }{
		{"socket path too long", long, "choose a shorter path"},
		{"somebody's files", foreign, "contains other files"},
		{"a file", filepath.Join(foreign, "thesis.tex"), "not a directory"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			pg, err := postgres.StartPostgres(t.Context(), postgres.Options{Dir: test.dir})
			if err == nil {
				stop(t, pg)
			}
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got error %v, want %q in it", err, test.want)
			}
		})
	}
	t.Cleanup(func() {
		info, err := os.Stat(foreign)
		if err != nil || info.Mode().Perm() != 0o755 {
			t.Errorf("refused directory: got %v, %v, want its mode unchanged", info.Mode(), err)
		}
	})
}

func TestRootIsToldWhichDirectoryThePostgresUserCannotPass(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Root)
	home := filepath.Join(shortDir(t), "home")
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}
	_, err := postgres.StartPostgres(t.Context(), postgres.Options{Dir: filepath.Join(home, "pg")})
	if err == nil || !strings.Contains(err.Error(), "cannot enter directory "+home+":") {
		t.Errorf("got error %v", err)
	}
}

func TestServerThatFailsIsQuoted(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(shortDir(t), "pg")
	stop(t, start(t, postgres.Options{Dir: dir}))
	conf, err := os.OpenFile(filepath.Join(dir, "data", "postgresql.conf"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conf.WriteString("\nno_such_setting = on\n"); err != nil {
		t.Fatal(err)
	}
	if err := conf.Close(); err != nil {
		t.Fatal(err)
	}
	_, err = postgres.StartPostgres(t.Context(), postgres.Options{Dir: dir})
	if err == nil || !strings.Contains(err.Error(), `unrecognized configuration parameter "no_such_setting"`) {
		t.Errorf("got error %v", err)
	}
}

func TestStartEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := postgres.StartPostgres(ctx, postgres.Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got error %v, want context canceled", err)
	}
}

func TestAFailedStartIsRecordedUntilAStartSucceeds(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(shortDir(t), "pg")
	pg := start(t, postgres.Options{Dir: dir})
	control := filepath.Join(dir, "data", "global", "pg_control")
	testkit.Check(t, pg.Crash())
	testkit.Check(t, os.Rename(control, control+".away"))
	if err := pg.Restart(t.Context()); err == nil {
		t.Fatal("the server starts without its control file")
	}
	said := postgres.StartFailure(dir)
	if !strings.Contains(said, "pg_control") {
		t.Errorf("the record does not name the missing file: %q", said)
	}
	if strings.Contains(said, "ready to accept connections") {
		t.Errorf("the record quotes an earlier start: %q", said)
	}
	testkit.Check(t, os.Rename(control+".away", control))
	testkit.Check(t, pg.Restart(t.Context()))
	if said := postgres.StartFailure(dir); said != "" {
		t.Errorf("the record has stayed: %q", said)
	}
}
