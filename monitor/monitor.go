package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
)

// Defaults for [Config.Every] and the fields of [Patience].
const (
	DefaultEvery       = time.Minute
	DefaultUnreachable = 15 * time.Minute
	DefaultEvidence    = 15 * time.Minute
	DefaultDevice      = 15 * time.Minute
	DefaultExpiry      = 30 * 24 * time.Hour
)

// Config configures a [Monitor].
type Config struct {
	// Dir is the state directory. Each log gets a subdirectory.
	Dir string
	// Logs lists the logs to follow. Several of them may be copies of the same log.
	Logs []Watched
	// Every is the interval between passes over a log. Zero means [DefaultEvery].
	Every time.Duration
	// Patience sets how long problems may last before they raise alarms.
	Patience Patience
	// Webhook is the URL to which alarms are posted. If it is empty, they are not posted.
	Webhook string
	// Now returns the current time. If it is nil, [time.Now] is used.
	Now    func() time.Time
	Logger *slog.Logger // if nil, nothing is logged
}

// Watched is one log to follow.
type Watched struct {
	Source Source
	Trust  evidence.Trust
	// MaxSerial is the highest policy serial that is expected. A policy in the log with a
	// higher serial raises [UnexpectedPolicy]. Zero means no limit.
	MaxSerial uint64
	// Device serves the Prometheus metrics of the log's signer, which include the number of
	// signatures that its HSM has counted. If it is nil, that count is not compared with
	// the log.
	Device Source
	// FurtherSigners serve the metrics of other signers that use the same HSM.
	FurtherSigners []Source
	// Repositories are published indexes to compare with the log.
	Repositories []Repository
}

// Patience holds the time limits for alarms, such as how long a problem may last before it
// raises one. A zero field means the default.
type Patience struct {
	Unreachable time.Duration // how long the log may be unavailable, fully or in part
	Evidence    time.Duration // how long evidence may be missing, or a published index may fail to be compared with the log
	Device      time.Duration // how long the HSM's signature count may be ahead of the log
	Expiry      time.Duration // how long before a policy or key expires the alarm is raised
	// Stale is the maximum age of the checkpoint, measured from when enough witnesses had
	// cosigned it, or without witnesses from when it was first seen. If there are
	// witnesses, zero means twice the greatest checkpoint age that the policy allows a
	// signer. If there are none, zero means no limit, because an idle log is not a fault.
	Stale time.Duration
}

func (p Patience) orDefaults() Patience {
	for _, d := range []struct {
		value *time.Duration
		or    time.Duration
	}{
		{&p.Unreachable, DefaultUnreachable},
		{&p.Evidence, DefaultEvidence},
		{&p.Device, DefaultDevice},
		{&p.Expiry, DefaultExpiry},
	} {
		if *d.value == 0 {
			*d.value = d.or
		}
	}
	return p
}

// Monitor follows logs. Its methods are not safe for concurrent use.
type Monitor struct {
	config  Config
	watches []*watch
	hook    *webhook
	metrics *metrics
}

// New returns a monitor. It opens the state directory of each log, and locks it against
// other processes until [Monitor.Close]. It reads no log yet.
func New(c Config) (*Monitor, error) {
	if len(c.Logs) == 0 {
		return nil, errors.New("no log to monitor")
	}
	c.Every = cmp.Or(c.Every, DefaultEvery)
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.Patience = c.Patience.orDefaults()
	m := &Monitor{config: c, metrics: newMetrics()}
	if c.Webhook != "" {
		m.hook = &webhook{url: c.Webhook, client: newClient(), pause: firstPause}
	}
	for _, l := range c.Logs {
		w, err := m.newWatch(l)
		if err != nil {
			return nil, errors.Join(err, m.Close())
		}
		m.watches = append(m.watches, w)
	}
	return m, nil
}

func (m *Monitor) newWatch(l Watched) (*watch, error) {
	pinned, _, err := l.Trust.Pinned()
	if err != nil {
		return nil, fmt.Errorf("trust file for %s: %w", l.Source, err)
	}
	sourceDigest := attest.SHA256([]byte(l.Source.String()))
	w := &watch{
		Watched: l, hook: m.hook, log: NewLog(l.Source), origin: pinned.Log.Origin,
		patience: m.config.Patience, now: m.config.Now, logger: m.config.Logger.With(slog.String("log", l.Source.String())), metrics: m.metrics,
	}
	return w, w.open(stateDirPath(m.config.Dir, pinned.Log.Origin, sourceDigest))
}

// Close releases the state directories for other processes.
func (m *Monitor) Close() error {
	var errs []error
	for _, w := range m.watches {
		errs = append(errs, w.store.close())
	}
	return errors.Join(errs...)
}

// Pass is the result of checking the logs once.
type Pass struct {
	Raised   []Alarm // alarms that this pass raised
	Standing []Alarm // alarms that were raised earlier and whose condition still holds
	// Missed reports what could not be fetched, and so was not checked. If such a failure
	// persists, it becomes an alarm.
	Missed []error
}

// Alarming reports whether the pass needs a person's attention: it raised an alarm that is
// not just an announcement, or an earlier alarm is still standing.
func (p Pass) Alarming() bool {
	for _, a := range p.Raised {
		if !a.Kind.Announces() {
			return true
		}
	}
	return len(p.Standing) > 0
}

// Once checks all logs once, in parallel, and returns what it found. Problems of a log are
// reported in the Pass, and do not affect the other logs. An error means that the monitor's
// own state could not be read or written, or that ctx ended.
func (m *Monitor) Once(ctx context.Context) (Pass, error) {
	passes, errs := make([]Pass, len(m.watches)), make([]error, len(m.watches))
	var wg sync.WaitGroup
	for i, w := range m.watches {
		wg.Go(func() { passes[i], errs[i] = m.checkLog(ctx, w) })
	}
	wg.Wait()
	var all Pass
	for _, p := range passes {
		all.Raised, all.Standing = append(all.Raised, p.Raised...), append(all.Standing, p.Standing...)
		all.Missed = append(all.Missed, p.Missed...)
	}
	return all, errors.Join(errs...)
}

// Run checks each log repeatedly, at the interval [Config.Every], until ctx ends or the
// monitor's own state cannot be read or written. Each log has its own goroutine, so a slow
// log does not delay the others.
func (m *Monitor) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, w := range m.watches {
		group.Go(func() error {
			ticker := time.NewTicker(m.config.Every)
			defer ticker.Stop()
			for {
				if _, err := m.checkLog(ctx, w); err != nil {
					return err
				}
				select {
				case <-ctx.Done():
					return ctx.Err()
				case <-ticker.C:
				}
			}
		})
	}
	return group.Wait()
}

// checkLog runs one pass over w's log. It then delivers the new alarms, and any earlier
// alarms that the webhook has not yet accepted.
func (m *Monitor) checkLog(ctx context.Context, w *watch) (Pass, error) {
	pass, err := w.pass(ctx)
	if err != nil {
		return pass, err
	}
	return pass, w.deliverAlarms(ctx)
}
