package store_test

import (
	"bytes"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const secret = "hunter2"

// Whatever is wrong with a connection string, and wherever in it: what is said of it
// holds no part of it.
func TestAConnectionStringThatIsNotUnderstoodIsNotShown(t *testing.T) {
	t.Parallel()
	for _, dsn := range []string{
		"password = hunter2 port=x",
		"password= hunter2 port=x",
		"password\t=\t'hunter2' port=x",
		"password=a hunter2",
		"password='hunter2",
		`password='hunter2\'`,
		"host=127.0.0.1 password=hunter2 sslmode=hunter2",
		"host=127.0.0.1 password=hunter2 sslmode=verify-full sslrootcert=/nonexistent/hunter2",
		"host=127.0.0.1 password=hunter2 sslcert=/nonexistent/hunter2 sslkey=/nonexistent/hunter2 sslmode=require",
		"password=hunter2 connect_timeout=hunter2",
		"password=hunter2 target_session_attrs=hunter2",
		"password=hunter2 pool_max_conns=hunter2",
		"password=hunter2 service=hunter2 servicefile=/nonexistent/hunter2",
		"password=hunter2 host=a,b port=1,2,3",
		"pass word=hunter2",
		"hunter2",
		"=hunter2",
		"postgres://user:pass/hunter2@host/db",
		"postgres://user:1/hunter2@host/db",
		"postgres://user:pass@hunter2@host/db",
		"postgresql://user:1/hunter2@host/db",
		"postgres://user:hunter2%@host/db",
		"postgres://user:hunter2@host:port/db",
		"postgres://user:hunter2@host/db?sslmode=hunter2",
		"postgres://user@host/db?pass%77ord=hunter2&port=x",
		"postgres://user:%68unter2@host/%zz",
		" postgres://user:hunter2@host/db",
		"host=h password=hunter2 \x00",
	} {
		_, err := store.OpenWriter(t.Context(), dsn, nil)
		if err == nil {
			t.Errorf("%q was taken", dsn)
			continue
		}
		if said := err.Error(); strings.Contains(said, secret) || !strings.Contains(said, "must have the form `host=HOST dbname=NAME user=USER") {
			t.Errorf("%q: %s", dsn, said)
		}
	}
}

func FuzzAConnectionStringIsShownInNoError(f *testing.F) {
	f.Add("password = ", " port=x")
	f.Add("postgres://user:1/", "@host/db?port=x")
	f.Fuzz(func(t *testing.T, before, after string) {
		if err := store.CheckSettings(before + secret + after); err != nil && strings.Contains(err.Error(), secret) {
			t.Error(err)
		}
	})
}

// A mistake may put the password where a name belongs. The server quotes names.
func TestAFailedConnectionShowsNothingButTheServersAddress(t *testing.T) {
	t.Parallel()
	dsn := postgrestest.Database(t, storetest.Migrate)
	name := regexp.MustCompile(`dbname=\S+`)
	user := regexp.MustCompile(`user=\S+`)
	for dsn, want := range map[string]string{
		name.ReplaceAllString(dsn, "dbname="+secret): "there is no database of that name (SQLSTATE 3D000)",
		user.ReplaceAllString(dsn, "user="+secret):   "there is no such login (SQLSTATE 28000)",
		dsn + " " + secret + "=x":                    "a setting that the server does not know (SQLSTATE 42704)",
		"host=127.0.0.1 port=1 sslmode=disable user=" + secret + " password=" + secret + " dbname=" + secret: "127.0.0.1:1",
	} {
		var said bytes.Buffer
		w, err := store.OpenWriter(t.Context(), dsn, slog.New(slog.NewTextHandler(&said, nil)))
		testkit.Check(t, err)
		err = w.CheckSchema(t.Context())
		if err == nil || strings.Contains(err.Error(), secret) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
		if strings.HasPrefix(dsn, "host=127") && !errors.Is(err, coordinator.ErrUnavailable) {
			t.Errorf("nobody listens: %v, want ErrUnavailable", err)
		}
		w.Close()
		if strings.Contains(said.String(), secret) {
			t.Errorf("logged: %s", said.String())
		}
	}
}

// setDefaults changes what new sessions of a database begin with, as its admin may.
func setDefaults(t *testing.T, dsn string, settings ...string) {
	t.Helper()
	conn := testkit.Must(pgx.Connect(t.Context(), dsn))
	defer func() { testkit.Check(t, conn.Close(t.Context())) }()
	for _, setting := range settings {
		testkit.Must(conn.Exec(t.Context(), "ALTER DATABASE "+conn.Config().Database+" SET "+setting))
	}
}

// dequeueAtTheSameTime has a second coordinator wait for the queue while the first takes the only request.
func (w *fixture) dequeueAtTheSameTime(t *testing.T) {
	t.Helper()
	const quota = 1
	w.open("hello", "1.0", rules{invited: operators("alpha"), threshold: 1}) // it uses up the quota
	_, _, err := w.writer.Enqueue(t.Context(), w.submission("hello", "2.0", nil), quota, false)
	testkit.Check(t, err)

	var seenBySecond []backlog.Head
	second := make(chan error, 1)
	_, err = w.writer.Dequeue(t.Context(), time.Hour, func(s backlog.State) (backlog.Head, bool) {
		go func() {
			_, err := w.writer.Dequeue(t.Context(), time.Hour, func(s backlog.State) (backlog.Head, bool) {
				seenBySecond = s.Heads
				return backlog.Head{}, false
			})
			second <- err
		}()
		testkit.Eventually(t, "the second coordinator's wait", func() bool {
			return len(second) > 0 || w.count(`SELECT count(*) FROM pg_locks JOIN pg_database d ON d.oid = database
				WHERE datname = current_catalog AND NOT granted AND waitstart < clock_timestamp() - interval '100 ms'`) > 0
		})
		return s.Heads[0], true
	})
	testkit.Check(t, err, <-second)
	if len(seenBySecond) != 0 {
		t.Errorf("the second coordinator sees the request that the first has taken: %v", seenBySecond)
	}
}

func TestCoordinatorsTakeTurnsWhateverTheServersDefaults(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{
		"default_transaction_isolation = 'repeatable read'",
		"default_transaction_isolation = serializable",
		"lock_timeout = '50ms'",
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			dsn := postgrestest.Database(t, storetest.Migrate)
			setDefaults(t, dsn, setting)
			fixtureOn(t, dsn).dequeueAtTheSameTime(t)
		})
	}
}

func TestTheSchemaIsCreatedWhateverTheServersDefaultsForText(t *testing.T) {
	t.Parallel()
	dsn := postgrestest.Database(t, nil)
	setDefaults(t, dsn, "standard_conforming_strings = off", "client_encoding = LATIN1")
	testkit.Check(t, store.Migrate(t.Context(), dsn))
	testkit.Check(t, openWriter(t, dsn).CheckSchema(t.Context()))
}
