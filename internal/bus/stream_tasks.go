package bus

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// takeWait is how long the request of [Conn.TakeTask] stays at the server.
const takeWait = 250 * time.Millisecond

// TaskMessage is a task with the promises that go with its delivery. Exactly
// one of Done and Later ends it; without either it is delivered again, maybe to
// another agent of the rebuilder, AckWait after the last Extend.
type TaskMessage struct {
	Task

	// Redelivered says that an agent had this task before, maybe this one.
	Redelivered bool

	conn *Conn
	msg  jetstream.Msg
}

// Extend says that the task is being worked on. It is to be called more often
// than AckWait, for instance every third of it.
func (t TaskMessage) Extend() { t.conn.logAckError(t.msg, t.msg.InProgress()) }

// Done ends the task: its outcome is safe in the agent's spool.
func (t TaskMessage) Done() { t.conn.logAckError(t.msg, t.msg.Ack()) }

// Later gives the task back, to be delivered again after d, to whichever agent of the rebuilder has a free slot then.
// Any number of tasks may wait like this, and none keeps a slot or another task from being delivered.
func (t TaskMessage) Later(d time.Duration) { t.conn.logAckError(t.msg, t.msg.NakWithDelay(d)) }

// Tasks hands tasks to handle, at most slots at a time, until ctx ends; then it
// waits for the running ones. It asks for a task only when a slot is free, so
// that none waits here while another agent of the rebuilder is idle.
func (c *Conn) Tasks(ctx context.Context, rebuilder string, slots int, handle func(context.Context, TaskMessage)) error {
	var running sync.WaitGroup
	defer running.Wait()
	free := make(chan struct{}, slots)
	return c.consume(ctx, StreamTasks, tasksConsumer(rebuilder), func(ctx context.Context, consumer jetstream.Consumer) error {
		for {
			select {
			case free <- struct{}{}:
			case <-ctx.Done():
				return ctx.Err()
			}
			m, err := nextTask(ctx, consumer)
			if err != nil {
				<-free
				return err
			}
			running.Go(func() {
				defer func() { <-free }()
				if task := c.readTask(ctx, m); task != nil {
					handle(ctx, *task)
				}
			})
		}
	})
}

// nextTask waits for a task, and fetches none ahead.
func nextTask(ctx context.Context, consumer jetstream.Consumer) (jetstream.Msg, error) {
	tasks, err := pull(consumer, jetstream.StopAfter(1))
	if err != nil {
		return nil, err
	}
	defer tasks.Stop()
	return tasks.Next(jetstream.NextContext(ctx))
}

// readTask returns nil for a message that holds no task.
func (c *Conn) readTask(ctx context.Context, m jetstream.Msg) *TaskMessage {
	delivered := c.countDelivery(m)
	task, err := DecodeTask(m.Data())
	if err != nil {
		// It will never be readable: do not have it delivered again.
		c.log.ErrorContext(ctx, "nats task dropped", slog.String("subject", m.Subject()), slog.Any("error", err))
		c.logAckError(m, m.Term())
		return nil
	}
	return &TaskMessage{Task: task, Redelivered: delivered > 1, conn: c, msg: m}
}

// Backlog counts the tasks of a rebuilder that none of its agents has ended.
type Backlog struct {
	New int // never delivered
	// Delivered ones are held by an agent, which may have died, or were given back.
	Delivered int
}

// Backlog counts a rebuilder's tasks.
func (c *Conn) Backlog(ctx context.Context, rebuilder string) (Backlog, error) {
	return withTasks(ctx, c, rebuilder, func(consumer jetstream.Consumer) (Backlog, error) {
		info := consumer.CachedInfo()
		return Backlog{New: int(min(info.NumPending, math.MaxInt32)), Delivered: info.NumAckPending}, nil
	})
}

// TakeTask returns a task that can be delivered now, or nil after a moment if there is none.
func (c *Conn) TakeTask(ctx context.Context, rebuilder string) (*TaskMessage, error) {
	return withTasks(ctx, c, rebuilder, func(consumer jetstream.Consumer) (*TaskMessage, error) {
		m, err := consumer.Next(jetstream.FetchMaxWait(takeWait))
		if errors.Is(err, nats.ErrTimeout) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		return c.readTask(ctx, m), nil
	})
}

// withTasks calls use with a rebuilder's consumer of tasks, and again while the bus is unavailable.
func withTasks[R any](ctx context.Context, c *Conn, rebuilder string, use func(jetstream.Consumer) (R, error)) (R, error) {
	ctx, done := c.cancelOnDenial(ctx, publishing, c.id.jetStreamPrefix()+".CONSUMER.")
	defer done()
	return withRetries(ctx, c, func() (result R, err error) {
		consumer, err := c.lookupConsumer(ctx, StreamTasks, tasksConsumer(rebuilder))
		if err == nil {
			result, err = use(consumer)
		}
		return result, c.classify(ctx, err, "reading the tasks of rebuilder %s", rebuilder)
	})
}
