package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Work returns the current activity of each rebuilder's processes (agents), by rebuilder
// name. An agent without a recent heartbeat is reported with no builds.
//
// Agents of older versions take a new name at each start. Such an agent is omitted if it
// has no recent heartbeat and another agent of its rebuilder was seen later.
func (r *Reader) Work(ctx context.Context) (map[string]coordinator.WorkView, error) {
	const doing = "reading what rebuilders build"
	// slots is the number of builds that an agent can run at once. It is 0 for an agent
	// with the wrong key, and NULL for an agent of an older version. next_at is when a
	// scheduled rebuilder is expected to run again.
	rows, err := r.pool.Query(ctx, `
		SELECT rebuilder, agent, seen_at, next_at, stopped, COALESCE(slots = 0, false), COALESCE(version, ''), COALESCE(slots, 0), COALESCE(free_bytes, 0),
		       CASE WHEN recent THEN releases ELSE '{}' END
		  FROM (SELECT *, seen_at > now() - $1::interval AS recent, max(seen_at) OVER (PARTITION BY rebuilder) AS last FROM agents) a
		 WHERE recent OR seen_at = last OR slots IS NOT NULL OR next_at IS NOT NULL
		 ORDER BY agent`, coordinator.MissingAfter)
	if err != nil {
		return nil, wrap(doing, err)
	}
	all := map[string]coordinator.WorkView{}
	var rebuilder string
	var a coordinator.AgentView
	var releases [][]byte
	_, err = pgx.ForEachRow(rows, []any{&rebuilder, &a.Name, timestamp{&a.Seen}, timestamp{&a.Next}, &a.Stopped, &a.WrongKey, &a.Version, &a.Slots, &a.FreeBytes, &releases}, func() error {
		a.Building = len(releases)
		w := all[rebuilder]
		w.Seen = max(w.Seen, a.Seen)
		w.Next = max(w.Next, a.Next)
		w.Agents = append(w.Agents, a)
		for _, release := range releases {
			w.Building = append(w.Building, attest.Digest(release))
		}
		all[rebuilder] = w
		return nil
	})
	return all, wrap(doing, err)
}
