//go:build e2e

package bus_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
)

func TestE2ETasksThatWaitForAnotherTryDoNotStopOthers(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	const waiting = 1500 // more than a consumer leaves unacknowledged if nothing is said
	tasks := make([]bus.Task, waiting, waiting+1)
	for i := range tasks {
		tasks[i] = task(t, fmt.Sprint("faulty ", i))
	}
	good := task(t, "good")
	if err := h.Connect(t, one).PublishTask(timeoutContext(t), "stable", append(tasks, good)...); err != nil {
		t.Fatal(err)
	}
	agent := h.Connect(t, alpha)
	built := make(chan struct{})
	run(t, func(ctx context.Context) error {
		return agent.Tasks(ctx, "alpha", 1, func(_ context.Context, m bus.TaskMessage) {
			if m.Opening.Digest() != good.Opening.Digest() {
				m.Later(time.Hour)
				return
			}
			m.Done()
			close(built)
		})
	})
	receive(t, built)
}
