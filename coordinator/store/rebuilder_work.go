package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/bus"
)

// maxAgents bounds the agents of one rebuilder that are remembered. Without it, one that makes
// up names could fill the database, and slow down every page that reads them.
const maxAgents = 64

// NoteWork implements coordinator.ExplainStore. An agent is forgotten a day after it was seen or
// expected last, unless it is the last one of its rebuilder.
func (w *Writer) NoteWork(ctx context.Context, rebuilder string, work bus.Working) error {
	return w.mark(ctx, "storing the heartbeat of "+rebuilder, func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO agents (rebuilder, agent, releases) VALUES ($1, $2, $3)
			ON CONFLICT (rebuilder, agent) DO UPDATE SET releases = EXCLUDED.releases, seen_at = now(), stopped = false`, rebuilder, work.Agent, column(work.Releases))
		if s := work.State; s != nil {
			slots := s.Slots
			if s.WrongKey {
				slots = 0 // it can use none, and no other agent has none
			}
			exec(b, `UPDATE agents SET version = $3, slots = $4, free_bytes = $5, stopped = $6, frequent = $7 WHERE rebuilder = $1 AND agent = $2`,
				rebuilder, work.Agent, s.Version, slots, s.FreeBytes, s.Stopped, s.Frequent)
		}
		exec(b, `
			DELETE FROM agents a
			 WHERE rebuilder = $1 AND (GREATEST(seen_at, next_at) < now() - interval '1 day'
			    OR agent NOT IN (SELECT n.agent FROM agents n WHERE n.rebuilder = $1 ORDER BY n.seen_at DESC, n.agent LIMIT $2))`, rebuilder, maxAgents)
		return send(ctx, tx, b)
	})
}
