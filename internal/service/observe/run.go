package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/health"
)

// responseTimeout bounds the time for handling a request and writing its response.
const responseTimeout = 30 * time.Second

// Options are the options of [Run].
type Options struct {
	// Listen is the address for metrics and health checks, host:port; empty means none.
	Listen string
	// Listening, if set, is called with the address that the server really listens on,
	// since Listen may have port 0.
	Listening func(net.Addr)
	// Registry has the metrics; nil means none.
	Registry *prometheus.Registry
	// Live are the liveness checks, for faults that only a restart can fix. While one
	// fails, systemd's watchdog is not notified. Ready are the readiness checks, which test
	// whether the process can do its work.
	Live, Ready []Check
	// Findings, if set, returns what is wrong with the installation or expires soon. It
	// must return within two seconds. While a finding has the level [health.Stopped],
	// /readyz fails. systemd is still notified that the process is ready, because it must
	// run for the fault to be repaired.
	Findings func(context.Context) []health.Finding
	Logger   *slog.Logger // nil discards all messages
}

// Run calls work and returns its error. Meanwhile it serves metrics and health checks,
// and keeps systemd informed: READY=1 when work calls ready, regular signals for the
// watchdog, and STOPPING=1 when ctx ends or work returns.
//
// When ctx ends, Run waits for work to return, however long that takes. Then it stops the
// HTTP server, for which it takes at most ten seconds.
func Run(ctx context.Context, o Options, work func(ctx context.Context, ready func()) error) error {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	probes := &checks{live: o.Live, ready: o.Ready, findings: o.Findings}
	stopHTTP, err := serve(ctx, o, probes)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var background sync.WaitGroup
	background.Go(func() { pingWatchdog(ctx, o, probes) })
	background.Go(func() {
		<-ctx.Done()
		probes.setPhase(stopping)
		notify(o.Logger, daemon.SdNotifyStopping)
	})
	err = work(ctx, func() {
		// Notify only on the first call, and not if the process is already stopping.
		if probes.phase.CompareAndSwap(int32(starting), int32(running)) {
			notify(o.Logger, daemon.SdNotifyReady)
		}
	})
	cancel()
	background.Wait()
	return errors.Join(err, stopHTTP())
}

// serve starts the HTTP server for metrics and health checks, and returns a function that
// stops it. The server keeps running after ctx ends, until stop is called.
func serve(ctx context.Context, o Options, probes *checks) (stop func() error, err error) {
	if o.Listen == "" {
		return func() error { return nil }, nil
	}
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", o.Listen)
	if err != nil {
		return nil, fmt.Errorf("serving metrics and health: %w", err)
	}
	server := &http.Server{
		Handler:           probes.handler(o.Registry),
		ReadHeaderTimeout: headerTimeout,
		WriteTimeout:      responseTimeout,
		ErrorLog:          slog.NewLogLogger(o.Logger.Handler(), slog.LevelWarn),
	}
	serving, end := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() { ended <- ServeHTTP(serving, server, listener, shutdownTimeout) }()
	o.Logger.InfoContext(ctx, "serving metrics and health checks", slog.String("address", listener.Addr().String()))
	if o.Listening != nil {
		o.Listening(listener.Addr())
	}
	return func() error {
		end()
		if err := <-ended; err != nil {
			return fmt.Errorf("serving metrics and health: %w", err)
		}
		return nil
	}, nil
}

// pingWatchdog notifies systemd's watchdog regularly while all liveness checks pass, until
// ctx ends. Once the process is stopping, systemd applies TimeoutStopSec instead.
func pingWatchdog(ctx context.Context, o Options, probes *checks) {
	// The argument false leaves systemd's environment variables set, here and in notify.
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		o.Logger.WarnContext(ctx, "invalid systemd watchdog interval", slog.Any("error", err))
	}
	if err != nil || interval == 0 {
		return
	}
	ticker := time.NewTicker(interval / 3)
	defer ticker.Stop()
	for {
		alive := true
		for _, r := range runChecks(ctx, probes.live) {
			if ctx.Err() != nil {
				return // stopping, which also fails checks
			}
			if r.err != nil {
				alive = false
				o.Logger.ErrorContext(ctx, "liveness check failed", slog.String("check", r.name), slog.Any("error", r.err))
			}
		}
		if alive {
			notify(o.Logger, daemon.SdNotifyWatchdog)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// NotifyWaiting reports the process to systemd as started, with reason as its status. Use
// it while the process waits for a manual step, which should block neither systemctl nor
// the boot. It does not affect /readyz.
func NotifyWaiting(logger *slog.Logger, reason error) {
	line, _, _ := strings.Cut(reason.Error(), "\n")
	notify(logger, daemon.SdNotifyReady+"\nSTATUS="+line)
}

// ClearStatus removes the status that [NotifyWaiting] has set.
func ClearStatus(logger *slog.Logger) { notify(logger, "STATUS=") }

// notify sends state to systemd. Without systemd it does nothing.
func notify(logger *slog.Logger, state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		logger.Warn("notifying systemd failed", slog.String("state", state), slog.Any("error", err))
	}
}
