package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/bus"
)

// maxAgents bounds the agents of one rebuilder that are remembered. Without it, one that makes
// up names could fill the database, and slow down every page that reads them.
const maxAgents = 64

// caughtUpAfter is how long an agent must have had a free slot, until the queue assumes that it
// will not take the older tasks that it has left.
const caughtUpAfter = time.Minute

// NoteWork implements coordinator.ExplainStore. An agent is forgotten a day after it was seen or
// expected last, unless it is the last one of its rebuilder.
func (w *Writer) NoteWork(ctx context.Context, rebuilder string, work bus.Working) error {
	return w.txAsync(ctx, "storing the heartbeat of "+rebuilder, func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO agents (rebuilder, agent, releases) VALUES ($1, $2, $3)
			ON CONFLICT (rebuilder, agent) DO UPDATE SET releases = EXCLUDED.releases, seen_at = now(), stopped = false,
			       idle_since = CASE WHEN agents.seen_at > now() - $4::interval THEN agents.idle_since END`,
			rebuilder, work.Agent, column(work.Releases), caughtUpAfter)
		if s := work.State; s != nil {
			slots := s.Slots
			if s.WrongKey {
				slots = 0 // it can use none, and no other agent has none
			}
			exec(b, `UPDATE agents SET version = $3, slots = $4, free_bytes = $5, stopped = $6, frequent = $7 WHERE rebuilder = $1 AND agent = $2`,
				rebuilder, work.Agent, s.Version, slots, s.FreeBytes, s.Stopped, s.Frequent)
			exec(b, `
				UPDATE agents SET idle_since = CASE WHEN cardinality(releases) < slots AND NOT stopped THEN COALESCE(idle_since, now()) END,
				       caught_up_at = CASE WHEN cardinality(releases) < slots AND idle_since < now() - $3::interval THEN now() - $3::interval ELSE caught_up_at END
				 WHERE rebuilder = $1 AND agent = $2`, rebuilder, work.Agent, caughtUpAfter)
		}
		exec(b, `
			DELETE FROM agents a
			 WHERE rebuilder = $1 AND (GREATEST(seen_at, next_at) < now() - interval '1 day'
			    OR agent NOT IN (SELECT n.agent FROM agents n WHERE n.rebuilder = $1 ORDER BY n.seen_at DESC, n.agent LIMIT $2))`, rebuilder, maxAgents)
		return send(ctx, tx, b)
	})
}
