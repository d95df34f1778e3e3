package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/about"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/observe"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// Program is a long-running program. Call Expect and Bus before Run; Measure, Live and
// Diagnose may also be called while it runs.
type Program struct {
	// Log is the program's own log.
	Log *slog.Logger

	listen   string
	registry *prometheus.Registry
	ready    []observe.Check
	diagnose atomic.Pointer[func(context.Context) []health.Finding]

	mu   sync.Mutex
	live []observe.Check
}

// New returns a program that logs to standard error. It will serve metrics and health
// checks at the address listen, or not at all if that is empty.
func New(log settings.Log, listen string) (*Program, error) {
	logger, err := observe.NewLogger(os.Stderr, log.Format, log.Level)
	if err != nil {
		return nil, err
	}
	return &Program{Log: logger, listen: listen, registry: prometheus.NewRegistry()}, nil
}

// Expect adds a readiness check for a resource that the program has yet to open. The check
// fails until setCheck is called. From then on, it runs the function last passed to
// setCheck.
func (p *Program) Expect(name string) (setCheck func(check func(context.Context) error)) {
	var current atomic.Pointer[func(context.Context) error]
	p.ready = append(p.ready, observe.Check{Name: name, Run: func(ctx context.Context) error {
		check := current.Load()
		if check == nil {
			return errors.New("not open")
		}
		return (*check)(ctx)
	}})
	return func(check func(context.Context) error) { current.Store(&check) }
}

// Live adds a liveness check, for faults that only a restart can fix. While it fails,
// systemd's watchdog gets no signal, and systemd restarts the program.
func (p *Program) Live(name string, check func(context.Context) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.live = append(p.live, observe.Check{Name: name, Run: check})
}

// Diagnose sets the function that returns the program's findings, which describe what is
// wrong with the installation or expires soon. See [observe.Options].Findings.
func (p *Program) Diagnose(findings func(context.Context) []health.Finding) {
	p.diagnose.Store(&findings)
}

func (p *Program) findings(ctx context.Context) []health.Finding {
	if findings := p.diagnose.Load(); findings != nil {
		return (*findings)(ctx)
	}
	return nil
}

// checkLive runs the liveness checks added so far, and returns the first error.
func (p *Program) checkLive(ctx context.Context) error {
	p.mu.Lock()
	live := p.live
	p.mu.Unlock()
	for _, c := range live {
		if err := c.Run(ctx); err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
	}
	return nil
}

// Bus adds a readiness check for the connection to the message bus. It returns a function
// that connects as the party with the given role and name, and that waits if the party has
// not been added to the bus yet. The caller must close the connection.
func (p *Program) Bus(role bus.Role, name string) (connect func(context.Context, settings.Bus) (*bus.Conn, error)) {
	setCheck := p.Expect("nats")
	return func(ctx context.Context, s settings.Bus) (*bus.Conn, error) {
		conn, err := bus.Connect(ctx, bus.Config{
			URL: s.URL, CAFile: s.CA, SeedFile: s.Seed, Logger: p.Log,
			Identity: bus.Identity{Role: role, Name: name}, Metrics: p.registry,
			Connecting: func(reason error) {
				setCheck(func(context.Context) error { return reason })
				// Tell systemd not to wait if a manual step may be missing: an admin has
				// yet to add this party to the bus, or this is a coordinator, whose
				// separate bus is set up only after the first coordinator.
				if errors.Is(reason, bus.ErrNotAdded) || role == bus.RoleCoordinator {
					observe.NotifyWaiting(p.Log, reason)
				}
			},
		})
		if err != nil {
			return nil, err
		}
		setCheck(func(context.Context) error { return conn.Down() })
		observe.ClearStatus(p.Log)
		return conn, nil
	}
}

// Measured is a part of a program that has metrics.
type Measured interface {
	Collectors() []prometheus.Collector
}

// Measure adds the metrics of these parts to those that the program serves.
func (p *Program) Measure(parts ...Measured) {
	for _, part := range parts {
		p.registry.MustRegister(part.Collectors()...)
	}
}

// Run calls work and returns its error, see [observe.Run]. If work returns
// context.Canceled because ctx has ended, Run returns nil.
func (p *Program) Run(ctx context.Context, work func(ctx context.Context, ready func()) error) error {
	p.Log.InfoContext(ctx, "program started", slog.String("version", about.Version()), slog.Int("pid", os.Getpid()))
	o := observe.Options{Listen: p.listen, Registry: p.registry, Live: []observe.Check{{Name: "work", Run: p.checkLive}}, Ready: p.ready, Findings: p.findings, Logger: p.Log}
	return observe.Run(ctx, o, func(workCtx context.Context, ready func()) error {
		err := work(workCtx, ready)
		if ctx.Err() != nil && errors.Is(err, context.Canceled) {
			return nil
		}
		return err
	})
}
