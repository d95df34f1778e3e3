package rebuilder

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

const (
	// statusPause is the longest time between two questions about a release that is being built.
	statusPause = 2 * time.Second
	// statusTimeout bounds one question, so that an unavailable coordinator delays no build for long.
	statusTimeout = 3 * time.Second
)

// errEnded is why a build is cut off whose release was withdrawn or has expired.
var errEnded = errors.New("the release was withdrawn or has expired")

// statusBus is a [Bus] that tells the states of releases.
type statusBus interface {
	Status(ctx context.Context, q bus.StatusRequest) (bus.StatusReply, error)
}

var _ statusBus = (*bus.Conn)(nil)

// ended reports whether a release was withdrawn or has expired. No statement counts then, and no
// release leaves these states. Without an answer it returns false, so that no vote is lost.
//
// The answer is not signed. A coordinator that lies gains nothing: it could also withhold the task.
func (a *Agent) ended(ctx context.Context, release attest.Digest) bool {
	conn, ok := a.Bus.(statusBus)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: release})
	if err != nil {
		a.Log.DebugContext(ctx, "asking for the state of a release failed", slog.Any("release", release), slog.Any("reason", err))
		return false
	}
	r := reply.Release
	return r != nil && r.Release == release && (r.State == "withdrawn" || r.State == "expired")
}

// buildUnlessEnded builds a release, and cuts the build off if the release ends meanwhile. It
// returns false if there is nothing to say: the release has ended, and the build gave no vote.
func (a *Agent) buildUnlessEnded(ctx context.Context, j *job) (_ backend.Report, wanted bool) {
	build, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		for retry.Sleep(build, retry.Jitter(a.statusPause)) == nil {
			if a.ended(build, j.id) {
				cancel(errEnded)
			}
		}
	})
	report := a.build(build, j)
	cancel(nil)
	watch.Wait()
	if report.Outcome == attest.Built {
		return report, true
	}
	return report, !errors.Is(context.Cause(build), errEnded) && !a.ended(context.WithoutCancel(ctx), j.id)
}

// drop ends the work on a release that has ended. The caller has claimed it.
func (a *Agent) drop(ctx context.Context, release attest.Digest) error {
	a.metrics.tasks.WithLabelValues("dropped").Inc()
	a.Log.InfoContext(ctx, "task dropped", slog.Any("release", release), slog.Any("reason", errEnded))
	return a.Spool.giveUp(release)
}

// dropReport drops the report of a fault that the coordinator has not got, if its release has
// ended meanwhile, as it may while the agent is stopped. It reports whether it did.
func (a *Agent) dropReport(ctx context.Context, release attest.Digest) bool {
	// The receipt is there if the statement is replayed after a restore. It was accepted once.
	accepted, err := a.Spool.has(release, receiptFile)
	if accepted || err != nil {
		return false
	}
	if _, final, err := a.Spool.LastWord(release); final || err != nil || !a.ended(ctx, release) {
		return false
	}
	if !a.claim(release) {
		return true // its task is being dropped
	}
	defer a.disclaim(release)
	return a.drop(ctx, release) == nil
}
