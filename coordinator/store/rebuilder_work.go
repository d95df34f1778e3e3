package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/bus"
)

// maxAgents limits the agents (processes) that are stored for one rebuilder. Without it, a
// rebuilder that invents agent names could fill the database and slow down the dashboard.
const maxAgents = 64

// caughtUpAfter is how long an agent must have had a free slot (capacity for one more
// build) before the queue assumes that the agent has refused its older unanswered tasks.
const caughtUpAfter = time.Minute

// NoteWork stores the heartbeat of one of rebuilder's agents, for
// [coordinator.Store]. It also deletes that rebuilder's oldest agents beyond
// maxAgents, and those that were last seen more than a day ago. An agent that runs on a
// schedule is kept until a day after its next expected run (next_at).
func (w *Writer) NoteWork(ctx context.Context, rebuilder string, work bus.Working) error {
	return w.txAsync(ctx, "storing the heartbeat of "+rebuilder, func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		// A gap of caughtUpAfter between heartbeats resets idle_since (see below), because
		// the agent was not available then.
		exec(b, `
			INSERT INTO agents (rebuilder, agent, releases) VALUES ($1, $2, $3)
			ON CONFLICT (rebuilder, agent) DO UPDATE SET releases = EXCLUDED.releases, seen_at = now(), stopped = false,
			       idle_since = CASE WHEN agents.seen_at > now() - $4::interval THEN agents.idle_since END`,
			rebuilder, work.Agent, column(work.Releases), caughtUpAfter)
		if s := work.State; s != nil {
			slots := s.Slots
			if s.WrongKey {
				slots = 0 // zero slots marks an agent with the wrong key
			}
			exec(b, `UPDATE agents SET version = $3, slots = $4, free_bytes = $5, stopped = $6, frequent = $7 WHERE rebuilder = $1 AND agent = $2`,
				rebuilder, work.Agent, s.Version, slots, s.FreeBytes, s.Stopped, s.Frequent)
			// idle_since is the time since which the agent has had a free slot. Once that
			// has lasted for caughtUpAfter, caught_up_at advances, and the queue stops
			// counting the tasks from before that time.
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
