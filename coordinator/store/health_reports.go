package store

import (
	"context"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// maxInstances bounds the processes of one party whose reports are kept.
const maxInstances = 16

// NoteReport stores what a process says of itself. It forgets another process of the same name that
// fell silent before this one first reported, and so was moved, or before the newest policy, by
// which the admins retire it.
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
			r.Role, r.Name, r.ID, health.SilentAfter-2*health.ReportPause) // before it counts as missing
		exec(b, `
			DELETE FROM health_reports WHERE role = $1 AND name = $2
			   AND instance IN (SELECT instance FROM health_reports WHERE role = $1 AND name = $2 ORDER BY seen_at DESC OFFSET $3)`, r.Role, r.Name, maxInstances)
		return send(ctx, tx, b)
	})
}

// Reports returns the last report of each process. The heartbeat of a running rebuilder counts as
// one, if it is sent as often.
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
