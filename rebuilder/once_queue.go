package rebuilder

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
)

// redeliveryTime is how long the bus needs to redeliver the tasks of an agent (one process
// of a rebuilder) that died, plus a margin.
const redeliveryTime = bus.AckWait + 5*time.Second

// heldTask is a task that this run has leased from the bus. The run renews the lease until
// it acknowledges or returns the task. If the lease runs out, the bus may deliver the task
// to another agent.
type heldTask struct {
	bus.TaskMessage

	// stopExtending stops renewing the task's acknowledgement deadline on the bus.
	stopExtending func()
}

// queue hands out tasks to the build slots of a run, which is one call to [Agent.Once]. It
// takes the tasks from the bus and reorders them. It keeps holding a task that the run
// could not finish, so that the run does not try that task again.
type queue struct {
	*run

	// redeliveryDeadline is when the run stops waiting for tasks that are held elsewhere,
	// and assumes that their agent is alive.
	redeliveryDeadline time.Time
	held               atomic.Int64 // number of tasks that this run holds

	// taking serializes calls to next, and guards the four fields below.
	taking sync.Mutex
	// redelivered holds the tasks that the bus had delivered before, such as to an earlier
	// run. One of them may crash the machine each time, so they come after the new tasks,
	// and in random order.
	redelivered   []heldTask
	late          []heldTask // tasks of releases whose outcome is already settled; they come last
	heldElsewhere int        // tasks that other agents held at the last check
	waitLogged    bool       // the wait for those tasks has been logged

	mu        sync.Mutex
	postponed []heldTask // held until the run ends, or the bus would deliver them to it again
}

// next returns a task, or nil if none is left. Open releases come before decided ones.
func (q *queue) next(ctx context.Context) (*heldTask, error) {
	q.taking.Lock()
	defer q.taking.Unlock()
	for {
		task, err := q.nextUnsorted(ctx)
		if err != nil {
			return nil, err
		}
		if task == nil {
			return takeAny(&q.late), nil
		}
		if !isDecided(q.status(ctx, task.Opening.Digest())) {
			return task, nil
		}
		q.late = append(q.late, *task)
	}
}

// nextUnsorted returns a task, without checking whether its release is decided, or nil if
// none is available. New tasks come before redelivered ones. If only other agents hold
// tasks, and this run has none left to do, it waits until redeliveryDeadline in case those
// agents have died.
func (q *queue) nextUnsorted(ctx context.Context) (*heldTask, error) {
	for idle := time.Now(); ctx.Err() == nil; {
		backlog, err := q.Bus.Backlog(ctx, q.Name)
		if err != nil {
			return nil, err
		}
		// Delivered counts all tasks that are delivered and not acknowledged, including
		// those that this run holds.
		q.heldElsewhere = max(backlog.Delivered-int(q.held.Load()), 0)
		// The bus has nothing more for this run, so continue with the tasks that it set
		// aside.
		if backlog.New+q.heldElsewhere == 0 {
			return takeAny(&q.redelivered), nil
		}
		m, err := q.Bus.TakeTask(ctx, q.Name)
		if err != nil {
			return nil, err
		}
		if m != nil {
			q.held.Add(1)
			task := heldTask{*m, keepTaskAlive(*m)}
			if !m.Redelivered {
				return &task, nil
			}
			q.redelivered, idle = append(q.redelivered, task), time.Now()
			continue
		}
		// The bus counts tasks, but delivered none. A case that does not return asks
		// again; TakeTask waits for a moment each time.
		switch waited := time.Since(idle); {
		case backlog.New > 0 && waited > q.Patience:
			return nil, bus.Errorf(bus.KindUnavailable, "the bus has tasks for rebuilder %s, but delivered none within %v", q.Name, q.Patience)
		// New tasks are waiting, so request one again.
		case backlog.New > 0:
		// There is other work, so do not wait. If only late tasks remain, this returns nil,
		// and next picks one of them.
		case len(q.redelivered)+len(q.late) > 0:
			return takeAny(&q.redelivered), nil
		case waited < time.Second: // the bus counts acknowledgements a moment after it gets them
		case time.Now().After(q.redeliveryDeadline):
			return nil, nil
		case !q.waitLogged:
			q.waitLogged = true
			q.Log.InfoContext(ctx, "waiting for tasks that another run holds, in case it was killed",
				slog.Int("tasks", q.heldElsewhere), slog.Duration("limit", time.Until(q.redeliveryDeadline).Round(time.Second)))
		}
	}
	return nil, ctx.Err()
}

// takeAny removes a random task, and returns nil if there is none.
func takeAny(from *[]heldTask) *heldTask {
	tasks := *from
	if len(tasks) == 0 {
		return nil
	}
	i, last := rand.N(len(tasks)), len(tasks)-1 //nolint:gosec // no secret depends on the order
	task := tasks[i]
	tasks[i] = tasks[last]
	*from = tasks[:last]
	return &task
}

// done acknowledges task, so that the bus does not deliver it again.
func (q *queue) done(task *heldTask) {
	task.stopExtending()
	task.Done()
	q.held.Add(-1)
}

// postpone leaves a task to the next run.
func (q *queue) postpone(task *heldTask) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.postponed = append(q.postponed, *task)
}

// close returns the unfinished tasks to the bus, so that the next run gets them at once.
func (q *queue) close() {
	for _, task := range slices.Concat(q.redelivered, q.late, q.postponed) {
		task.stopExtending()
		task.Later(0)
	}
}
