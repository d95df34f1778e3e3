package bushost

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// pollInterval lies between learning a policy and applying it, because a reload loses answers on
	// their way, such as the one to the admin who submitted it. It also paces the questions.
	pollInterval = 500 * time.Millisecond
	// requestTimeout bounds the wait for a coordinator.
	requestTimeout = 3 * time.Second
)

type follower struct {
	trust          *policy.Chain
	state          string
	accounts       bus.ServerOptions
	conn, reloader *bus.Conn
	log            *slog.Logger

	loaded *policy.Version // whose parties the server has; nil if that is not known
}

// run calls report in each round, with what keeps the server from following, or nil.
func (f *follower) run(ctx context.Context, report func(fault error)) error {
	if err := f.conn.AnswerHosts(f.policyAfter); err != nil {
		return err
	}
	var refused, logged error
	for {
		fault := errors.Join(refused, f.apply(ctx))
		if fault != nil && fmt.Sprint(logged) != fault.Error() && ctx.Err() == nil {
			f.log.ErrorContext(ctx, "the bus does not follow the policy, retrying", slog.Any("reason", fault))
		}
		logged = fault
		report(fault)
		refused = f.fetchPolicies(ctx)
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

func (f *follower) policyAfter(after uint64) *attest.Envelope {
	if newer := f.trust.Since(after); len(newer) > 0 {
		return newer[0].Envelope
	}
	return nil
}

// fetchPolicies asks for newer policies, and returns why it refused one. That nobody answers is no fault
// of this host. The other hosts are asked too, because the coordinator that answers here may be
// the very one that the next policy removes.
func (f *follower) fetchPolicies(ctx context.Context) error {
	requestCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var refused error
	if reply, err := f.conn.Policies(requestCtx, bus.PolicyRequest{After: f.trust.Newest().Serial}); err == nil {
		refused = f.add(reply.Policies...)
	}
	if e, err := f.conn.AskHosts(ctx, f.trust.Newest().Serial); err == nil {
		return f.add(e)
	}
	return refused
}

func (f *follower) add(policies ...*attest.Envelope) error {
	for _, e := range policies {
		err := f.trust.Add(e)
		if errors.Is(err, policy.ErrUnreadable) {
			return err // it says what to install
		}
		if err != nil {
			return fmt.Errorf("%w; if the admins confirm that policy, pin it on this host", err)
		}
	}
	return nil
}

// apply has the server admit the parties of the newest policy, and no others.
func (f *follower) apply(ctx context.Context) error {
	newest := f.trust.Newest()
	if newest == f.loaded {
		return nil
	}
	if err := f.store(newest); err != nil {
		return err
	}
	if f.loaded == nil || !bus.SameParties(&f.loaded.Policy, &newest.Policy) {
		f.loaded = nil
		if err := f.reloader.Reload(ctx); err != nil {
			return err
		}
	}
	f.loaded = newest
	f.log.InfoContext(ctx, "policy in force", slog.Uint64("serial", newest.Serial), slog.Any("policy", newest.Digest))
	return nil
}

// store writes the policy first, so that a restart never brings back earlier accounts.
func (f *follower) store(v *policy.Version) error {
	accounts, err := bus.ServerConfig(&v.Policy, f.accounts)
	if err != nil {
		return err
	}
	signed, err := v.Envelope.Encode()
	if err != nil {
		return err
	}
	const public = 0o644 // the server is another user
	if err := durable.Install(filepath.Join(f.state, policyFile), signed, public); err != nil {
		return err
	}
	return durable.Install(filepath.Join(f.state, AccountsFile), []byte(accounts), public)
}
