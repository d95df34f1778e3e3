package store

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/coordinator"
)

// NextDue returns when the earliest item of a topic falls due that no
// notification will announce, zero if there is none. It may lie in the past
// while somebody else works on that item.
func (w *Writer) NextDue(ctx context.Context, topic coordinator.Topic) (time.Time, error) {
	var query string
	switch topic {
	case coordinator.TopicEvaluate:
		query = `SELECT min(due_at) FROM releases WHERE due_at IS NOT NULL`
	case coordinator.TopicDecide:
		query = `SELECT min(claimable_at) FROM releases WHERE claimable_at IS NOT NULL`
	case coordinator.TopicSign:
		query = `SELECT (SELECT k.claimable_at FROM signing_jobs k WHERE k.state = 'open' AND ` + jobIsReady + ` ORDER BY k.claimable_at LIMIT 1)`
	case coordinator.TopicReword:
		query = `SELECT min(reword_at) FROM releases WHERE reword_at IS NOT NULL`
	case coordinator.TopicRetry:
		query = `SELECT min(next_at) FROM request_progress WHERE wanted`
	case coordinator.TopicIndex:
		query = `SELECT min(claimable_at) FROM ready_indexes`
	case coordinator.TopicApproval:
		query = `SELECT min(claimable_at) FROM ready_approvals`
	default:
		return time.Time{}, nil
	}
	var at *time.Time
	if err := w.pool.QueryRow(ctx, query).Scan(&at); err != nil || at == nil {
		return time.Time{}, wrap("reading when the next work is due", err)
	}
	return *at, nil
}
