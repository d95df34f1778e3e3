package rebuilder

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/retry"
	"github.com/reprosign/reprosign/internal/sshagent"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// withKey calls sign until it no longer fails for a key in ssh-agent that is unavailable, so that a
// finished build is not lost. It returns the last error when ctx or the release ends, or at until.
func (a *Agent) withKey(ctx context.Context, j *job, until time.Time, sign func() error) error {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	pauses := a.resubscribe
	for {
		err := sign()
		if !errors.Is(err, sshagent.ErrUnavailable) {
			return err
		}
		a.metrics.failures.WithLabelValues("key").Inc()
		a.Log.WarnContext(ctx, "waiting for ssh-agent to sign the outcome", slog.Any("release", j.id), slog.Any("reason", err), slog.Time("until", until))
		if retry.Sleep(ctx, pauses.Next()) != nil || a.ended(ctx, j.id) {
			return backend.Fault(attest.CauseOther, "keep the key available in ssh-agent", err)
		}
	}
}
