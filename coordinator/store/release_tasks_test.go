package store_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOnlyTasksOlderThanTheirStreamArePublishedAgain(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	testkit.Check(t, w.writer.TasksPublished(t.Context(), []attest.Digest{r.ID}))
	for want, age := range []time.Duration{time.Hour, 0} {
		testkit.Check(t, w.writer.TasksLost(t.Context(), age))
		if tasks, err := w.writer.UnpublishedTasks(t.Context(), 10); err != nil || len(tasks) != want {
			t.Errorf("with a stream of age %v: %d tasks, %v", age, len(tasks), err)
		}
	}
}
