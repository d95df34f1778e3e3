//go:build e2e

package store_test

import (
	"context"
	"errors"
	"net"
	"regexp"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EMigratingIsRepeatedWhenTheServerHangs(t *testing.T) {
	t.Parallel()
	dsn, servers := postgrestest.Proxies(t, postgrestest.Database(t, nil), 2)
	servers[0].HangAfter("CREATE SCHEMA")
	if !unavailable(t, store.MigrateHastily(t.Context(), dsn)) {
		t.Error("a schema was made by a server that hangs")
	}
	testkit.Check(t, store.Migrate(t.Context(), dsn))
}

// Nothing that is sent reaches the other machine, and nothing comes back.
func TestE2EAConnectionToAMachineThatIsGoneEnds(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Check(t, err)
	defer listener.Close()
	here, err := store.Dial(t.Context(), "tcp", listener.Addr().String())
	testkit.Check(t, err)
	defer here.Close()
	there, err := listener.Accept()
	testkit.Check(t, err)
	defer there.Close()
	raw, err := there.(*net.TCPConn).SyscallConn()
	testkit.Check(t, err)
	nothing := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	testkit.Check(t, errors.Join(raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &nothing)
	}), err))
	_, err = here.Write([]byte("SELECT"))
	testkit.Check(t, err)
	if _, err := here.Read(make([]byte, 1)); !errors.Is(err, syscall.ETIMEDOUT) {
		t.Errorf("got %v, want ETIMEDOUT", err)
	}
}

// Of two servers the first becomes read-only, without any connection ending.
func TestE2EEverybodyLeavesAServerThatBecameReadOnly(t *testing.T) {
	t.Parallel()
	dsn := postgrestest.Database(t, storetest.Migrate)
	w, first := fixtureOn(t, dsn), newPostgres(t)
	name := regexp.MustCompile(`dbname=(\S+)`).FindStringSubmatch(dsn)[1]
	testkit.Check(t, first.EnsureDatabase(t.Context(), name))
	host := regexp.MustCompile(`^host=(\S+)`)
	testkit.Check(t, storetest.Migrate(first.DSN(name, "postgres")))
	both := host.FindString(first.DSN(name, "postgres")) + "," + host.FindStringSubmatch(dsn)[1] +
		host.ReplaceAllString(dsn, "") + " target_session_attrs=read-write"

	writer := hastyWriter(t, both)
	reader, err := store.OpenHastyReader(t.Context(), both)
	testkit.Check(t, err)
	t.Cleanup(reader.Close)
	topics, err := writer.Listen(t.Context())
	testkit.Check(t, err)
	awaitAllTopics(t, topics)
	release := w.open("hello", "1.0", rules{invited: operators("alpha"), threshold: 1})
	testkit.Eventually(t, "the reader at the first server", func() bool { // the first does not know it
		_, err := reader.View(t.Context(), release.ID)
		return errors.Is(err, coordinator.ErrNotFound)
	})
	_, err = first.Query(t.Context(), "postgres", `ALTER SYSTEM SET default_transaction_read_only = on; SELECT pg_reload_conf()`)
	testkit.Check(t, err)
	awaitAllTopics(t, topics) // at the second
	testkit.Eventually(t, "the writer at the second server", func() bool {
		_, err := writer.Release(t.Context(), release.ID)
		return err == nil
	})
	testkit.Eventually(t, "the reader at the second server", func() bool {
		_, err := reader.View(t.Context(), release.ID)
		return err == nil
	})
}

func TestE2EAServerThatBecameReadOnlyIsLeft(t *testing.T) {
	t.Parallel()
	w := newPrivateFixture(t)
	testkit.Check(t, w.writer.MakeReadOnly(t.Context()))
	if !unavailable(t, w.writer.CheckSchema(t.Context())) {
		t.Error("a coordinator is ready at a server that is read-only")
	}
	testkit.Check(t, w.writer.CheckSchema(t.Context()))
	testkit.Check(t, w.writer.MakeReadOnly(t.Context()))
	s := w.submission("hello", "1.0", nil)
	if _, _, err := w.writer.Enqueue(t.Context(), s, 10, false); !unavailable(t, err) {
		t.Error("a server that is read-only took a request")
	}
	_, _, err := w.writer.Enqueue(t.Context(), s, 10, false)
	testkit.Check(t, err)
}

func TestE2EWorkGoesOnAtTheNextServerWhenOneHangs(t *testing.T) {
	t.Parallel()
	dsn, servers := postgrestest.Proxies(t, postgrestest.Database(t, storetest.Migrate), 2)
	w := hastyWriter(t, dsn+" target_session_attrs=read-write")
	r, err := store.OpenHastyReader(t.Context(), dsn+" target_session_attrs=read-write")
	testkit.Check(t, err)
	t.Cleanup(r.Close)
	topics, err := w.Listen(t.Context())
	testkit.Check(t, err)
	awaitAllTopics(t, topics)
	testkit.Eventually(t, "the writer at the first server", func() bool { return !unavailable(t, w.CheckSchema(t.Context())) })
	testkit.Eventually(t, "the reader at the first server", func() bool { return !unavailable(t, r.Check(t.Context())) })

	defer servers[0].Close()
	servers[0].Hang()
	testkit.Eventually(t, "the writer at the second server", func() bool { return !unavailable(t, w.CheckSchema(t.Context())) })
	testkit.Eventually(t, "the reader at the second server", func() bool { return !unavailable(t, r.Check(t.Context())) })
	awaitAllTopics(t, topics)

	defer servers[1].Close()
	servers[1].Hang() // nobody is left, and both notice
	testkit.Eventually(t, "the writer without a server", func() bool { return unavailable(t, w.CheckSchema(t.Context())) })
	testkit.Eventually(t, "the reader without a server", func() bool { return unavailable(t, r.Check(t.Context())) })
}

// unavailable reports whether err is nothing but a database that is away.
func unavailable(t *testing.T, err error) bool {
	t.Helper()
	if err != nil && !errors.Is(err, coordinator.ErrUnavailable) {
		t.Fatalf("got %v, want ErrUnavailable", err)
	}
	return err != nil
}

func hastyWriter(t *testing.T, dsn string) *store.Writer {
	t.Helper()
	w, err := store.OpenHastyWriter(t.Context(), dsn)
	testkit.Check(t, err)
	t.Cleanup(w.Close)
	return w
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
