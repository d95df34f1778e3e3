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

// takeWait is how long [Conn.TakeTask] waits for a task.
const takeWait = 250 * time.Millisecond

// TaskMessage is a request to build a release, as JetStream delivered it to a rebuilder.
// Call exactly one of Done and Later. Otherwise the task is redelivered [AckWait] after its
// delivery or the last Extend, possibly to another process of the rebuilder.
type TaskMessage struct {
	Task

	// Redelivered is true if the task was delivered before, to this process or another.
	Redelivered bool

	conn *Conn
	msg  jetstream.Msg
}

// Extend reports that the task is still in progress, which postpones its redelivery. Call
// it more often than [AckWait], for instance every third of it.
func (t TaskMessage) Extend() { t.conn.logAckError(t.msg, t.msg.InProgress()) }

// Done acknowledges the task, so that it is not delivered again. Call it only when the
// outcome is safely on the rebuilder's disk.
func (t TaskMessage) Done() { t.conn.logAckError(t.msg, t.msg.Ack()) }

// Later returns the task to the bus, which redelivers it after d to any process of the
// rebuilder. Any number of tasks may be postponed; they do not block other tasks.
func (t TaskMessage) Later(d time.Duration) { t.conn.logAckError(t.msg, t.msg.NakWithDelay(d)) }

// Tasks passes the rebuilder's tasks to handle, with at most slots concurrent calls, until
// ctx ends. It then waits for the running calls. It fetches a task only when a slot is
// free, so that no task waits here while another process of the rebuilder is idle.
func (c *Conn) Tasks(ctx context.Context, rebuilder string, slots int, handle func(context.Context, TaskMessage)) error {
	var running sync.WaitGroup
	defer running.Wait()
	// busy holds one token for each slot in use, from before the fetch until handle
	// returns.
	busy := make(chan struct{}, slots)
	return c.consume(ctx, StreamTasks, tasksConsumer(rebuilder), func(ctx context.Context, consumer jetstream.Consumer) error {
		for {
			select {
			case busy <- struct{}{}:
			case <-ctx.Done():
				return ctx.Err()
			}
			m, err := nextTask(ctx, consumer)
			if err != nil {
				<-busy
				return err
			}
			running.Go(func() {
				defer func() { <-busy }()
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

// readTask decodes m. If m is not a valid task, it terminates the message and returns nil.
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

// Backlog counts the tasks of a rebuilder that are not acknowledged yet.
type Backlog struct {
	New int // never delivered
	// Delivered counts the tasks that were postponed, or are held by a process, which may
	// have died.
	Delivered int
}

// Backlog counts a rebuilder's tasks.
func (c *Conn) Backlog(ctx context.Context, rebuilder string) (Backlog, error) {
	return withTasks(ctx, c, rebuilder, func(consumer jetstream.Consumer) (Backlog, error) {
		info := consumer.CachedInfo()
		return Backlog{New: int(min(info.NumPending, math.MaxInt32)), Delivered: info.NumAckPending}, nil
	})
}

// TakeTask returns the rebuilder's next task. It returns nil and no error if no task
// arrives within a moment, or if the next message is malformed.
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

// withTasks calls use with the rebuilder's task consumer, under the connection's retry
// policy.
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
