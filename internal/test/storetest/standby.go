package storetest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Pair is a migrated database on a primary that streams to a synchronous standby.
type Pair struct {
	DSN string // names both servers

	primary, standby *postgres.Postgres
	stopCancelling   func()
}

const pairDatabase = "reprosign"

// NewPair starts both servers, which end with the test.
func NewPair(t *testing.T) *Pair {
	t.Helper()
	p := &Pair{primary: postgrestest.Postgres(t), standby: postgrestest.Postgres(t)}
	dsn := p.primary.DSN(pairDatabase, "postgres")
	for _, server := range []*postgres.Postgres{p.primary, p.standby} {
		testkit.Check(t, server.EnsureDatabase(t.Context(), pairDatabase))
	}
	testkit.Check(t, Migrate(dsn))
	primaryData := query(t, p.primary, `SHOW data_directory`)
	standbyData := query(t, p.standby, `SHOW data_directory`)
	// Append the standby's socket directory to the list of hosts.
	p.DSN = strings.Replace(dsn, " port=", ","+filepath.Dir(standbyData)+" port=", 1) + " target_session_attrs=read-write"

	// Make the standby a copy of the stopped primary. The copy inherits primary_conninfo,
	// which has no effect on a primary.
	query(t, p.primary, fmt.Sprintf(`ALTER SYSTEM SET primary_conninfo = $$%s$$; CHECKPOINT`, dsn))
	testkit.Check(t, p.primary.Crash())
	testkit.Check(t, p.standby.Crash())
	testkit.Check(t, os.RemoveAll(standbyData))
	testkit.Check(t, exec.Command("cp", "-a", primaryData, standbyData).Run())
	// Create standby.signal. Only its existence matters, and copying a file with cp -a
	// gives it the right owner.
	testkit.Check(t, exec.Command("cp", "-a", filepath.Join(standbyData, "PG_VERSION"), filepath.Join(standbyData, "standby.signal")).Run())
	testkit.Check(t, p.primary.Restart(t.Context()))
	testkit.Check(t, p.standby.Restart(t.Context()))
	query(t, p.primary, `ALTER SYSTEM SET synchronous_standby_names = '*'; SELECT pg_reload_conf()`)
	testkit.Eventually(t, "a synchronous standby", func() bool { return p.Query(t, `SELECT sync_state FROM pg_stat_replication`) == "sync" })
	return p
}

// Query runs SQL at the primary.
func (p *Pair) Query(t *testing.T, sql string) string {
	t.Helper()
	return query(t, p.primary, sql)
}

func query(t *testing.T, server *postgres.Postgres, sql string) string {
	t.Helper()
	out, err := server.Query(t.Context(), pairDatabase, sql)
	testkit.Check(t, err)
	return out
}

// CutOff kills the standby, and from then on cancels each commit that waits for it, as a
// timeout would. PostgreSQL then makes the commit's rows visible, although only the primary
// has them.
func (p *Pair) CutOff(t *testing.T) {
	t.Helper()
	p.KillStandby(t)
	p.stopCancelling = testkit.Background(t, func(ctx context.Context) error {
		_, err := p.primary.Query(ctx, pairDatabase, `SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep' \watch 0.02`)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return err
	})
}

// FailOver kills the primary after [Pair.CutOff], and promotes the standby.
func (p *Pair) FailOver(t *testing.T) {
	t.Helper()
	p.stopCancelling()
	testkit.Check(t, p.primary.Crash())
	testkit.Check(t, p.standby.Restart(t.Context()))
	p.Promote(t)
}

// Promote makes the standby a primary, without stopping or notifying the old primary.
func (p *Pair) Promote(t *testing.T) {
	t.Helper()
	query(t, p.standby, `SELECT pg_promote()`)
}

// KillStandby kills the standby, which makes synchronous commits on the primary block.
func (p *Pair) KillStandby(t *testing.T) {
	t.Helper()
	testkit.Check(t, p.standby.Crash())
}
