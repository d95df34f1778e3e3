//go:build long

package store_test

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pooled starts PgBouncer in front of the server of a DSN and returns the DSN for it.
func pooled(t *testing.T, dsn, mode string) string {
	t.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		program = "/usr/sbin/pgbouncer" // not in everybody's PATH
	}
	server := regexp.MustCompile(`^host=(\S+) port=(\d+)`).FindStringSubmatch(dsn)
	info, err := os.Stat(server[1])
	testkit.Check(t, err)
	owner := info.Sys().(*syscall.Stat_t) // whom alone the socket admits
	port := netip.MustParseAddrPort(postgrestest.Address(t)).Port()

	dir, err := os.MkdirTemp("", "pgbouncer-") //nolint:usetesting // the server's owner must reach it
	testkit.Check(t, err)
	t.Cleanup(func() { testkit.Check(t, os.RemoveAll(dir)) })
	file := filepath.Join(dir, "pgbouncer.ini")
	testkit.Check(t, os.WriteFile(filepath.Join(dir, "users"), []byte(`"postgres" ""`), 0o600))
	testkit.Check(t, os.WriteFile(file, fmt.Appendf(nil, `
[databases]
* = host=%s port=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = trust
auth_file = %s/users
pool_mode = %s
default_pool_size = 40
`, server[1], server[2], port, dir, mode), 0o600))
	for _, path := range []string{dir, file, filepath.Join(dir, "users")} {
		testkit.Check(t, os.Chown(path, int(owner.Uid), int(owner.Gid)))
	}
	bouncer := exec.Command(program, file)
	bouncer.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() == 0 {
		bouncer.SysProcAttr.Credential = &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}
	}
	if err := bouncer.Start(); err != nil {
		t.Fatalf("starting PgBouncer, of Debian's package pgbouncer: %v", err)
	}
	t.Cleanup(func() {
		_ = bouncer.Process.Kill()
		_ = bouncer.Wait()
	})
	return fmt.Sprintf("host=127.0.0.1 port=%d%s", port, strings.TrimPrefix(dsn, server[0]))
}

func TestLongTheStoreWorksThroughAPoolerOfSessions(t *testing.T) {
	dsn := pooled(t, postgrestest.Database(t, nil), "session")
	testkit.Eventually(t, "the start of the pooler", func() bool { return !unavailable(t, store.Migrate(t.Context(), dsn)) })
	w := fixtureOn(t, dsn)
	testkit.Check(t, w.writer.CheckSchema(t.Context()))
	testkit.Check(t, w.reader.Check(t.Context()))
	topics, err := w.writer.Listen(t.Context())
	testkit.Check(t, err)
	awaitAllTopics(t, topics)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "hello.deb")
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	w.decide(r.ID, fingerprint)
	w.publish()
	testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(w.jobs()[0])))
	if v := w.view(r.ID); v.State != bus.StateSigned {
		t.Errorf("release is %s, want signed", v.State)
	}
}

func TestLongCoordinatorsTakeTurnsThroughAPoolerWhateverTheServersIsolation(t *testing.T) {
	direct := postgrestest.Database(t, storetest.Migrate)
	setDefaults(t, direct, "default_transaction_isolation = 'repeatable read'")
	dsn := pooled(t, direct, "session")
	testkit.Eventually(t, "the start of the pooler", func() bool { return !unavailable(t, store.Migrate(t.Context(), dsn)) })
	w := fixtureOn(t, direct)
	w.writer = openWriter(t, dsn)
	w.dequeueAtTheSameTime(t)
}

func TestLongAPoolerOfTransactionsIsNamed(t *testing.T) {
	direct := postgrestest.Database(t, storetest.Migrate)
	dsn := pooled(t, direct, "transaction")
	w, r := openWriter(t, dsn), openReader(t, dsn)
	for what, check := range map[string]func() error{
		"writer":    func() error { return w.CheckSchema(t.Context()) },
		"reader":    func() error { return r.Check(t.Context()) },
		"migration": func() error { return store.Migrate(t.Context(), dsn) },
	} {
		err := check()
		testkit.Eventually(t, "the start of the pooler", func() bool {
			if errors.Is(err, coordinator.ErrUnavailable) {
				err = check()
			}
			return !errors.Is(err, coordinator.ErrUnavailable)
		})
		if err == nil || !strings.Contains(err.Error(), "set pool_mode=session for this login") {
			t.Errorf("%s: %v, want it to name the pooler", what, err)
		}
	}
}
