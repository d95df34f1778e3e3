package store

import (
	"context"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5"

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
