//go:build e2e

package store_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ECommitsWaitForTheStandbyAlthoughTheServerWouldNot(t *testing.T) {
	t.Parallel()
	pair := storetest.NewPair(t)
	pair.Query(t, `ALTER ROLE postgres SET synchronous_commit = off`)
	w := fixtureOn(t, pair.DSN)
	pair.CutOff(t)
	if _, err := w.withdrawFile(attest.SHA256([]byte("file")), attest.At(w.now())); !errors.Is(err, coordinator.ErrUnavailable) {
		t.Errorf("withdrawal: got %v, want ErrUnavailable", err)
	}
	if _, err := w.writer.Policies(t.Context(), 0); !errors.Is(err, coordinator.ErrUnavailable) {
		t.Errorf("stored policy: got %v, want ErrUnavailable", err)
	}
	if !w.writer.Servers(t.Context())[0].Unconfirmed {
		t.Error("the health check does not notice that the standby is gone")
	}
}

func TestE2ECommitsAreSynchronousWithoutAStandbyAndKeepRemoteApply(t *testing.T) {
	t.Parallel()
	const db = "reprosign"
	server := postgrestest.Postgres(t)
	dsn := server.DSN(db, "postgres")
	testkit.Check(t, server.EnsureDatabase(t.Context(), db))
	testkit.Check(t, storetest.Migrate(dsn))
	query := func(sql string) string { return testkit.Must(server.Query(t.Context(), db, sql)) }
	w := fixtureOn(t, dsn)
	query(`CREATE TABLE public.seen (setting text);
		CREATE FUNCTION public.note() RETURNS trigger SECURITY DEFINER LANGUAGE plpgsql AS
			$$BEGIN INSERT INTO public.seen VALUES (current_setting('synchronous_commit')); RETURN NULL; END$$;
		CREATE TRIGGER note AFTER INSERT ON reprosign.log_bodies EXECUTE FUNCTION public.note()`)
	for configured, want := range map[string]string{"off": "on", "local": "on", "remote_write": "on", "remote_apply": "remote_apply"} {
		query(`TRUNCATE public.seen; ALTER ROLE postgres SET synchronous_commit = ` + configured)
		w.writer = openWriter(t, dsn)
		testkit.Must(w.withdrawFile(attest.SHA256([]byte(configured)), attest.At(w.now())))
		if got := query(`SELECT DISTINCT setting FROM public.seen`); got != want {
			t.Errorf("with %s at the server: committed with %q, want %s", configured, got, want)
		}
	}
}

func TestE2EAStandbyCanBeReadAlthoughItsDefaultIsSerializable(t *testing.T) {
	t.Parallel()
	pair := storetest.NewPair(t)
	pair.Query(t, `SET synchronous_commit = remote_apply; ALTER ROLE postgres SET default_transaction_isolation = serializable`)
	standby := strings.Replace(pair.DSN, "=read-write", "=read-only", 1)
	testkit.Check(t, openReader(t, standby).Check(t.Context()))
}

func TestE2EAServerWithoutFsyncIsReported(t *testing.T) {
	t.Parallel()
	server := postgrestest.Postgres(t)
	testkit.Check(t, server.EnsureDatabase(t.Context(), "reprosign"))
	dsn := server.DSN("reprosign", "postgres")
	testkit.Check(t, storetest.Migrate(dsn))
	w := openWriter(t, dsn)
	worst := func() health.Level {
		return health.Worst(health.OfDatabase(w.Servers(t.Context()), "first", time.Now()))
	}
	if got := worst(); got != health.OK {
		t.Errorf("with fsync: got %v", got)
	}
	testkit.Must(server.Query(t.Context(), "postgres", `ALTER SYSTEM SET fsync = off; SELECT pg_reload_conf()`))
	testkit.Eventually(t, "a warning", func() bool { return worst() == health.Warning })
}

func TestE2EARequestIsNotCalledQueuedBeforeTheStandbyHasIt(t *testing.T) {
	t.Parallel()
	const quota = 1
	pair := storetest.NewPair(t)
	w := fixtureOn(t, pair.DSN)
	_, _, err := w.writer.Enqueue(t.Context(), w.submission("hello", "1.0", nil), quota, false)
	testkit.Check(t, err)
	pair.CutOff(t)
	_, _, err = w.writer.Enqueue(t.Context(), w.submission("hello", "2.0", nil), quota, false)
	if !errors.Is(err, coordinator.ErrUnavailable) {
		t.Errorf("got %v, want ErrUnavailable", err)
	}
}
