//go:build e2e

package sequences_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/backup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// onServer runs SQL statements as the database server's admin. In them, %[1]s is the
// installation's database.
func (in *installation) onServer(statements ...string) {
	ctx := context.WithoutCancel(in.t.Context()) // a cleanup calls this too
	server := testkit.Must(pgx.ParseConfig(in.DSN))
	database := server.Database
	server.Database = "postgres"
	conn, err := pgx.ConnectConfig(ctx, server)
	testkit.Check(in.t, err)
	defer func() { testkit.Check(in.t, conn.Close(ctx)) }()
	for _, statement := range statements {
		_, err := conn.Exec(ctx, fmt.Sprintf(statement, database))
		testkit.Check(in.t, err)
	}
}

// backUp takes a snapshot of the database, which PostgreSQL copies only while nobody uses it.
func (in *installation) backUp() {
	harness.Settle(in.t, in.DSN)
	in.stopCoordinator()
	in.onServer("CREATE DATABASE %[1]s_backup TEMPLATE %[1]s STRATEGY FILE_COPY")
	in.t.Cleanup(func() { in.onServer("DROP DATABASE IF EXISTS %[1]s_backup") })
	in.startCoordinator()
}

func (in *installation) restoreOptions(dir string) backup.RestoreOptions {
	return backup.RestoreOptions{Dir: dir, Note: func(string, ...any) {}, Hint: func(string, ...any) {}, Warn: in.t.Logf}
}

// restore follows docs/operate/backup.md#after-going-back-to-a-snapshot and docs/operate/restore-large.md#after-a-restore.
// If the signers have survived, nobody gives evidence, so that names and revocations too depend on the signers.
func (in *installation) restore(signersSurvive bool) {
	in.stopAll()
	in.onServer("DROP DATABASE %[1]s WITH (FORCE)", "ALTER DATABASE %[1]s_backup RENAME TO %[1]s")
	o := in.restoreOptions(in.dir)
	o.Keys = in.adminKeys
	o.Trust = []string{in.writeTrust(in.t.TempDir())}
	if !signersSurvive {
		o.Evidence = []string{in.evidence}
	}
	restored, err := backup.RestoreInPlace(in.t.Context(), o)
	testkit.Check(in.t, err)
	pinned := readSettings(in.dir).Pinned
	in.usePolicy(testkit.Must(config.LoadPolicy(pinned)).Newest().Envelope)
	in.logKey = testkit.Must(config.LoadKey(filepath.Join(in.dir, "private/coordinator/log.pem"), restored.Next.Log.Origin))
	in.startCoordinator()
	harness.Settle(in.t, in.DSN)

	for _, machine := range []*signerMachine{in.signers[1], in.signers[2]} {
		if signersSurvive {
			in.restoreSigner(machine, pinned)
		} else {
			in.setUpSigner(machine)
			in.startSigner(machine)
		}
	}
	harness.Settle(in.t, in.DSN)
}

// restoreSigner moves a surviving signer to the next log, starts it, and waits until it has
// reported what the restore has lost.
func (in *installation) restoreSigner(m *signerMachine, pinned string) {
	o := in.restoreOptions(m.dir)
	o.Trust = []string{pinned}
	_, err := backup.RestoreInPlace(in.t.Context(), o)
	testkit.Check(in.t, err)
	// A signer that has nothing to report stays silent. This marker makes it always report.
	marker := lostnames.Name{Suite: evidencetest.Suite, Source: evidencetest.Source, Name: in.unique("marker"), SHA256: attest.SHA256(nil)}
	testkit.Check(in.t, lostnames.Add(m.state(), []lostnames.Name{marker}))
	in.startSigner(m)
	testkit.Check(in.t, m.carrier.Carry(in.t.Context()))

	var hasReported atomic.Bool
	report := func(ctx context.Context, lost attest.Lost) error {
		err := m.conn.ReportLost(ctx, lost)
		hasReported.Store(err == nil)
		return err
	}
	stop := testkit.Background(in.t, func(ctx context.Context) error { return m.ledger.KeepReportingLost(ctx, report) })
	defer stop()
	testkit.Eventually(in.t, m.key.Name()+"'s report of what is lost", hasReported.Load)
}

func (in *installation) resume() {
	_, err := backup.Resume(in.t.Context(), in.restoreOptions(in.dir))
	testkit.Check(in.t, err)
}
