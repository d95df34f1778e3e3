package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// keyCheckTime limits the request for newer policies in [Agent.CheckKey].
const keyCheckTime = 5 * time.Second

// CheckKey returns an error if the newest policy lists the agent's rebuilder with a key
// other than the agent's. The agent leaves the tasks under such a policy on the bus, for an
// agent with the right key. It is not an error if the policy does not list the rebuilder.
func (a *Agent) CheckKey(ctx context.Context) error {
	if a.checkKeyIn(a.Trust.Newest()) == nil {
		return nil
	}
	// The agent's key may be in a newer policy that it has not fetched yet.
	ctx, cancel := context.WithTimeout(ctx, keyCheckTime)
	defer cancel()
	if err := a.refreshPolicies(ctx); err != nil {
		a.Log.DebugContext(ctx, "asking for newer policies failed", slog.Any("reason", err))
	}
	return a.checkKeyIn(a.Trust.Newest())
}

// checkKeyIn is like [Agent.CheckKey], but checks only p.
func (a *Agent) checkKeyIn(p *policy.Version) error {
	if r, err := p.Rebuilder(a.Name); err == nil && r.Key.String() != a.Key.VerifierKey.String() {
		return fmt.Errorf("policy %d has the key %v for rebuilder %s, but its configuration has %v; correct the setting key and restart the rebuilder",
			p.Serial, r.Key, a.Name, a.Key.VerifierKey)
	}
	return nil
}

// withKey calls sign, and retries while the key in ssh-agent is unavailable, so that a
// finished build is not lost. It gives up with a [backend.Fault] when ctx is done, when the
// release of j is withdrawn or expires, or at the time until.
func (a *Agent) withKey(ctx context.Context, j *job, until time.Time, sign func() error) error {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	// Copy the agent's initial backoff state.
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
