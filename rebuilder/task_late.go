package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// lateDir holds the late tasks, in files named by release id. It is in the spool, the state
// directory of the agent (the rebuilder's process).
//
// A task is late if its release is already decided. The agent still builds it, because its
// vote can confirm or contradict the decision, but only when no other task waits. Late
// tasks are not left on the bus, which would keep redelivering thousands of them.
const lateDir = "late"

// lateTask is a task in lateDir that is waiting for a slot, the capacity for one build.
type lateTask struct {
	release attest.Digest
	due     time.Time
}

// lateTasks is the queue of decided releases that the agent still has to build.
type lateTasks struct {
	mu    sync.Mutex
	tasks []lateTask // sorted by due
}

func (l *lateTasks) add(release attest.Digest, due time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, _ := slices.BinarySearchFunc(l.tasks, due, func(t lateTask, due time.Time) int { return t.due.Compare(due) })
	l.tasks = slices.Insert(l.tasks, at, lateTask{release, due})
}

// takeDue removes the first task if it is due.
func (l *lateTasks) takeDue() (release attest.Digest, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.tasks) == 0 || l.tasks[0].due.After(time.Now()) {
		return attest.Digest{}, false
	}
	release = l.tasks[0].release
	l.tasks = l.tasks[1:]
	return release, true
}

func (l *lateTasks) isEmpty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.tasks) == 0
}

// takeTasks works on tasks in all slots, until ctx ends. The builds run in buildCtx,
// which lasts longer so that they can finish.
func (a *Agent) takeTasks(ctx, buildCtx context.Context) error {
	subscribe := func(slots int) error {
		return a.keepSubscribed(ctx, "tasks", func() error {
			return a.Bus.Tasks(ctx, a.Name, slots, func(ctx context.Context, m bus.TaskMessage) {
				a.handleTask(ctx, buildCtx, m)
				a.drainLateTasks(ctx, buildCtx)
			})
		})
	}
	if a.late.isEmpty() {
		return subscribe(a.Slots)
	}
	// Start one slot on the late tasks of the previous process now, because no new task may
	// arrive for a long time. The other slots subscribe at once, and this one subscribes
	// when no late task is left.
	var others sync.WaitGroup
	defer others.Wait()
	if a.Slots > 1 {
		others.Go(func() { _ = subscribe(a.Slots - 1) }) // it returns only when ctx ends
	}
	a.drainLateTasks(ctx, buildCtx)
	return subscribe(1)
}

// deferTask stores the task of a decided release in the spool, to be built later. If it
// returns false, the task could not be stored, and the caller must build it now.
func (a *Agent) deferTask(ctx context.Context, j *job) bool {
	if err := a.Spool.putLate(j); err != nil {
		a.Log.WarnContext(ctx, "storing the task of a decided release failed", slog.Any("release", j.id), slog.Any("reason", err))
		return false
	}
	a.Log.InfoContext(ctx, "the release is decided, and is built when no open release waits", slog.Any("release", j.id))
	a.late.add(j.id, time.Now())
	return true
}

// drainLateTasks uses the caller's slot to build decided releases until none is left. Tasks
// that wait on the bus take priority over each of them.
func (a *Agent) drainLateTasks(ctx, buildCtx context.Context) {
	for ctx.Err() == nil && !a.late.isEmpty() {
		m, err := a.Bus.TakeTask(ctx, a.Name)
		if err != nil {
			a.Log.DebugContext(ctx, "asking for a task failed", slog.Any("reason", err))
		}
		// Handle the task from the bus, or else build a late task. Pause if none is due
		// yet.
		if m != nil {
			a.handleTask(ctx, buildCtx, *m)
		} else if ctx.Err() != nil || !a.buildLate(buildCtx) {
			_ = retry.Sleep(ctx, firstPause) // the loop ends with ctx
		}
	}
}

// buildLate works on the first decided release that is due, and reports whether there was one.
func (a *Agent) buildLate(ctx context.Context) bool {
	release, ok := a.late.takeDue()
	if !ok {
		return false
	}
	task, err := a.Spool.lateTask(release)
	if errors.Is(err, fs.ErrNotExist) {
		return true // the task was queued twice, and is already done
	}
	if err == nil {
		// Redelivered selects the longer pause if the task must be postponed.
		if again := a.processTask(ctx, bus.TaskMessage{Task: task, Redelivered: true}, mustBuild); again > 0 {
			a.late.add(release, time.Now().Add(again))
			return true
		}
	}
	if err := errors.Join(err, os.RemoveAll(a.Spool.latePath(release))); err != nil {
		a.metrics.failures.WithLabelValues("spool").Inc()
		a.Log.WarnContext(ctx, "reading or removing the task of a decided release failed", slog.Any("release", release), slog.Any("reason", err))
	}
	return true
}

// loadLateTasks queues the late tasks that an earlier process left in the spool.
func (a *Agent) loadLateTasks() error {
	entries, err := os.ReadDir(filepath.Join(a.Spool.dir, lateDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading spool: %w", err)
	}
	for _, e := range entries {
		if release, err := attest.ParseDigest(e.Name()); err == nil { // other files are temporary files that a crash left
			a.late.add(release, time.Now())
		}
	}
	return nil
}

func (s *Spool) latePath(release attest.Digest) string {
	return filepath.Join(s.dir, lateDir, release.String())
}

func (s *Spool) putLate(j *job) error {
	data, err := bus.EncodeTask(j.task)
	if err != nil {
		return err
	}
	if err := makePrivate(filepath.Join(s.dir, lateDir)); err != nil {
		return err
	}
	return durable.Replace(s.latePath(j.id), data, fileMode)
}

func (s *Spool) lateTask(release attest.Digest) (bus.Task, error) {
	data, err := os.ReadFile(s.latePath(release))
	if err != nil {
		return bus.Task{}, err
	}
	return bus.DecodeTask(data)
}
