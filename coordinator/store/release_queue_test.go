package store_test

import (
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// If the release were missed, a queued request would take the room of its next attempt.
func TestAReleaseThatEndsWhileTheQueueIsReadCountsOnce(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	testkit.Check(t, w.writer.NoteWork(t.Context(), "alpha", bus.Working{Agent: "a", State: &bus.AgentState{Slots: 1}}))
	w.open("hello", "1.0", rules{invited: operators("alpha"), threshold: 1, deadline: -time.Minute, retries: 1})
	const quota = 10
	_, _, err := w.writer.Enqueue(t.Context(), w.submission("hello", "2.0", nil), quota, false)
	testkit.Check(t, err)

	// The lock stops the coordinator when it comes to the rebuilders.
	lock := testkit.Must(w.connect("").Begin(t.Context()))
	testkit.Must(lock.Exec(t.Context(), `LOCK TABLE agents`))
	var state backlog.State
	var reading sync.WaitGroup
	reading.Go(func() { state, err = w.writer.Backlog(t.Context()) })
	testkit.Eventually(t, "the coordinator's wait", func() bool {
		return w.count(`SELECT count(*) FROM pg_locks JOIN pg_database d ON d.oid = database WHERE datname = current_catalog AND NOT granted`) > 0
	})
	if ended := w.evaluate(); ended != 1 {
		t.Errorf("%d releases have ended, want 1", ended)
	}
	testkit.Check(t, lock.Rollback(t.Context()))
	reading.Wait()
	testkit.Check(t, err)

	starting := state.Loads[0].Starting
	unanswered := state.Rebuilders[0].Owes
	if starting+unanswered != 1 {
		t.Errorf("%d releases are about to be opened and %d are unanswered, want 1 in all", starting, unanswered)
	}
}
