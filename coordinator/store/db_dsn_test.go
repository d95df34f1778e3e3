package store_test

import (
	"bytes"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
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
