package harness

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Deadlines lets a test choose when the deadline of a release passes. On a busy machine, a short
// deadline in the policy could pass before the test has cast its votes.
type Deadlines struct {
	overdue sync.Map // set of release ids
}

// Store wraps writer so that a coordinator that uses it obeys [Deadlines.Pass].
func (d *Deadlines) Store(writer *store.Writer) coordinator.Store {
	return overdueStore{Writer: writer, deadlines: d}
}

// Pass makes the coordinator on the database dsn evaluate release as if its deadline had
// just passed.
func (d *Deadlines) Pass(t *testing.T, dsn string, release attest.Digest) {
	t.Helper()
	d.overdue.Store(release, true)

	db, err := pgx.Connect(t.Context(), dsn)
	testkit.Check(t, err)
	_, err = db.Exec(t.Context(), `WITH due AS (UPDATE reprosign.releases SET due_at = now() WHERE id = $1 AND due_at IS NOT NULL)
		SELECT pg_notify('reprosign', 'evaluate')`, release[:])
	testkit.Check(t, err, db.Close(t.Context()))
}

// PassDeadline makes the coordinator evaluate release as if its deadline had just passed.
func (h *Installation) PassDeadline(t *testing.T, release attest.Digest) {
	t.Helper()
	h.deadlines.Pass(t, h.DSN, release)
}

// overdueStore makes the coordinator evaluate the releases in deadlines at a time after
// their deadline and after the grace period for failure reports that follows it.
type overdueStore struct {
	*store.Writer

	deadlines *Deadlines
}

func (s overdueStore) EvaluateDue(ctx context.Context, limit int, judge func(coordinator.Case, attest.Time) coordinator.Transition) (int, error) {
	return s.Writer.EvaluateDue(ctx, limit, func(k coordinator.Case, now attest.Time) coordinator.Transition {
		if _, isOverdue := s.deadlines.overdue.Load(k.Release); isOverdue {
			now = k.Opening.Deadline.Add(coordinator.ReportTime + time.Second)
		}
		return judge(k, now)
	})
}
