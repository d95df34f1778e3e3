package store

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// maxInstances limits the number of processes whose reports are kept for one party.
const maxInstances = 16

// NoteReport stores a process's health report, and keeps at most maxInstances reports for
// its role and name. It also deletes the report of another, silent process with the same
// role and name in two cases:
//
//   - That process last reported before this one first did, so this one has replaced it.
//   - That process last reported before the newest policy was stored, which is how admins
//     retire a process.
func (w *Writer) NoteReport(ctx context.Context, r health.Report) error {
	what := "storing the report of " + r.Name
	findings, err := json.Marshal(r.Findings)
	if err != nil {
		return wrap(what, err)
	}
	return w.txAsync(ctx, what, func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO health_reports (role, name, instance, host, findings) VALUES ($1, $2, $3, $4, $5)
			ON CONFLICT (role, name, instance) DO UPDATE SET findings = EXCLUDED.findings, seen_at = now()`, r.Role, r.Name, r.ID, r.Host, findings)
		exec(b, `
			DELETE FROM health_reports other USING health_reports own
			 WHERE (own.role, own.name, own.instance) = ($1, $2, $3) AND (other.role, other.name) = ($1, $2)
			   AND other.seen_at < now() - $4::interval
			   AND other.seen_at < GREATEST(own.first_at, (SELECT stored_at FROM policies ORDER BY serial DESC LIMIT 1))`,
			r.Role, r.Name, r.ID, health.SilentAfter-2*health.ReportPause) // silent, but not yet reported as missing
		exec(b, `
			DELETE FROM health_reports WHERE role = $1 AND name = $2
			   AND instance IN (SELECT instance FROM health_reports WHERE role = $1 AND name = $2 ORDER BY seen_at DESC OFFSET $3)`, r.Role, r.Name, maxInstances)
		return send(ctx, tx, b)
	})
}

// Reports returns the last health report of each process. The heartbeat of a rebuilder's
// process counts as a report without findings, if the process has not stopped and sends
// heartbeats as often as reports (the column frequent). Rebuilders that run as scheduled
// jobs ([bus.ScheduledAgent]) are left out.
func (w *Writer) Reports(ctx context.Context) ([]health.Report, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT role, name, instance, host, findings, now() - seen_at FROM health_reports
		UNION ALL
		SELECT $1, rebuilder, agent, '', '[]', now() - seen_at FROM agents WHERE frequent AND NOT stopped AND agent <> $2`,
		health.RoleRebuilder, bus.ScheduledAgent)
	reports, err := collect(rows, err, func(row pgx.CollectableRow) (r health.Report, err error) {
		var findings []byte
		if err := row.Scan(&r.Role, &r.Name, &r.ID, &r.Host, &findings, &r.Age); err != nil {
			return r, err
		}
		err = json.Unmarshal(findings, &r.Findings)
		return r, err
	})
	return reports, wrap("reading the reports of processes", err)
}

// Servers probes each server of the connection string on a new connection, and returns its
// health.
func (w *Writer) Servers(ctx context.Context) []health.Server {
	return health.Probe(ctx, eachServer(w.pool.Config().ConnConfig), probeServer)
}

// eachServer splits a configuration with several hosts into one configuration for each
// server.
func eachServer(all *pgx.ConnConfig) []*pgx.ConnConfig {
	var configs []*pgx.ConnConfig
	first := &pgconn.FallbackConfig{Host: all.Host, Port: all.Port, TLSConfig: all.TLSConfig}
	for _, target := range append([]*pgconn.FallbackConfig{first}, all.Fallbacks...) {
		// With sslmode=prefer, each server appears twice: with and without TLS.
		if i := slices.IndexFunc(configs, func(c *pgx.ConnConfig) bool { return c.Host == target.Host && c.Port == target.Port }); i >= 0 {
			configs[i].Fallbacks = append(configs[i].Fallbacks, target)
			continue
		}
		c := all.Copy()
		c.Host = target.Host
		c.Port = target.Port
		c.TLSConfig = target.TLSConfig
		c.Fallbacks = nil
		c.ValidateConnect = nil
		c.DialFunc = dial // The pool's dial function would reject servers that the pool has stopped using.
		// The pool's hooks would close the pool's connections.
		c.Tracer = nil
		c.OnPgError = nil
		configs = append(configs, c)
	}
	return configs
}

func probeServer(ctx context.Context, config *pgx.ConnConfig) health.Server {
	s := health.Server{Host: config.Host}
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		refusal, refused := errors.AsType[*pgconn.PgError](err)
		s.Empty = refused && refusal.Code == codeNoDatabase
		s.Err = classify(err)
		return s
	}
	defer conn.Close(ctx) //nolint:errcheck // nothing was stored
	if secured, ok := conn.PgConn().Conn().(*tls.Conn); ok {
		s.Certificate = health.FirstToEnd(secured.ConnectionState())
	}
	var hasStandby bool // whether a synchronous standby is configured; only then is it tested below
	s.Err = conn.QueryRow(ctx, `
		SELECT current_setting('transaction_read_only') = 'off', current_setting('synchronous_standby_names') <> '',
		       current_setting('fsync') = 'off'`).Scan(&s.Primary, &hasStandby, &s.NoFsync)
	if !s.Primary || !hasStandby {
		return s
	}
	// Test the standby with a commit. This role may not read pg_stat_replication, and that
	// view still lists a frozen standby for a minute.
	_, err = conn.Exec(ctx, awaitStandby)
	_, cancelled := conn.PgConn().CustomData()[waitCancelled]
	s.Unconfirmed = cancelled || pgconn.Timeout(err)
	if !s.Unconfirmed {
		s.Err = err
	}
	return s
}

// Waits returns a summary for each processing step in which releases, indexes or approvals
// have waited for at least minWait: their number, and the one that has waited longest. It
// does not cover builds, which may take long, paused requests, or releases whose signing is
// being retried, which [Writer.Unsignable] reports.
func (w *Writer) Waits(ctx context.Context, minWait time.Duration) ([]health.Wait, error) {
	// The CTE lists every waiting item with its step. The main query keeps the oldest item
	// of each step, and looks up the name and reason if that item is a release.
	rows, err := w.pool.Query(ctx, `
		WITH waiting (kind, step, since, release, name, reason) AS (
			SELECT 'release', 'its next attempt', GREATEST(q.stored_at, p.next_at,
			       (SELECT max(r.ended_at) FROM openings o JOIN releases r ON r.id = o.id WHERE o.request = p.request)),
			       NULL::bytea, q.source || ' ' || q.version, ''
			  FROM request_progress p JOIN requests q ON q.digest = p.request WHERE p.wanted AND NOT p.paused
			UNION ALL
			SELECT 'release', 'its votes to be counted', due_at, id, NULL, NULL FROM releases WHERE due_at < now()
			UNION ALL
			SELECT 'release', 'a decision', closed_at, id, NULL, NULL FROM releases WHERE claimable_at IS NOT NULL
			UNION ALL
			SELECT 'release', 'the log', r.decided_at, r.id, NULL, NULL FROM listing l JOIN releases r ON r.id = l.id WHERE l.state = 'agreed'
			UNION ALL
			SELECT 'release', 'signatures', logged_at, id, NULL, NULL FROM releases
			 WHERE id IN (SELECT release FROM signing_jobs WHERE state = 'open' GROUP BY release HAVING max(attempts) <= 1)
			UNION ALL
			SELECT 'index', 'signatures', waits_since, NULL, index || ' of suite ' || suite, reason FROM index_progress WHERE state = 'waiting'
			UNION ALL
			SELECT 'approval', 'a signature', waits_since, NULL, left(encode(approval, 'hex'), 12), reason FROM approval_progress WHERE state = 'waiting')
		SELECT w.kind, w.step, w.count, COALESCE(w.name, r.source || ' ' || r.version), COALESCE(w.reason, r.reason), now() - w.since
		  FROM (SELECT DISTINCT ON (kind, step) *, count(*) OVER (PARTITION BY kind, step)
		          FROM waiting WHERE since <= now() - $1::interval ORDER BY kind, step, since) w
		  LEFT JOIN LATERAL (SELECT source, version, reason FROM public_face.releases WHERE id = w.release LIMIT 1) r ON true`, minWait)
	waits, err := collect(rows, err, pgx.RowToStructByPos[health.Wait])
	return waits, wrap("looking for long waits", err)
}

// PublishFindings replaces the health findings that the dashboard shows. It writes only if
// they have changed.
func (w *Writer) PublishFindings(ctx context.Context, findings []health.Finding) error {
	const doing = "storing findings"
	data, err := json.Marshal(findings)
	if err != nil {
		return wrap(doing, err)
	}
	// Commit asynchronously: the findings may report that the standby is down.
	return w.txAsync(ctx, doing, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `UPDATE findings SET list = $1 WHERE list <> $1`, data)
		return err
	})
}

// Findings returns the findings that [Writer.PublishFindings] stored last.
func (r *Reader) Findings(ctx context.Context) ([]health.Finding, error) {
	const doing = "reading findings"
	data, err := r.queryBytes(ctx, doing, `SELECT list FROM findings`)
	if err != nil {
		return nil, err
	}
	var findings []health.Finding
	err = json.Unmarshal(data, &findings)
	return findings, wrap(doing, err)
}

func (w *Writer) recordFullDisk(err error) {
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && refused.Code == codeDiskFull {
		w.diskFull.Store(time.Now().Unix())
	}
}

// DiskFull reports whether a transaction has failed for lack of space within the last minute.
// PostgreSQL does not tell how much is left, and small transactions may succeed on a full disk.
func (w *Writer) DiskFull() bool { return time.Since(time.Unix(w.diskFull.Load(), 0)) < time.Minute }
