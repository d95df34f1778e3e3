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
	// pollInterval is the time between two rounds of polling. It also separates fetching a
	// policy from applying it, because a reload drops replies in flight, such as the reply
	// to the admin who submitted the policy.
	pollInterval = 500 * time.Millisecond
	// requestTimeout bounds the wait for a coordinator.
	requestTimeout = 3 * time.Second
)

// follower polls for new policies and applies them to the NATS server on this host. The
// server has an account for each party that the policy lists, such as a rebuilder.
type follower struct {
	trust *policy.Chain
	// state is the directory in which the policy and the server's accounts are stored.
	state    string
	accounts bus.ServerOptions
	// conn fetches and serves policies, and reloader makes the server reload its
	// configuration.
	conn, reloader *bus.Conn
	log            *slog.Logger

	loaded *policy.Version // the policy whose parties the server admits; nil if unknown
}

// run fetches and applies policies until ctx ends. In each round it calls report with the
// error that keeps the server from following the newest policy, or with nil.
func (f *follower) run(ctx context.Context, report func(fault error)) error {
	if err := f.conn.AnswerHosts(f.policyAfter); err != nil {
		return err
	}
	var fetchErr, lastFault error
	for {
		// Each round applies what the previous round has fetched; see pollInterval.
		fault := errors.Join(fetchErr, f.apply(ctx))
		// Log a fault only when it first appears or changes, and not during shutdown.
		if fault != nil && fmt.Sprint(lastFault) != fault.Error() && ctx.Err() == nil {
			f.log.ErrorContext(ctx, "the bus does not follow the policy, retrying", slog.Any("reason", fault))
		}
		lastFault = fault
		report(fault)
		fetchErr = f.fetchPolicies(ctx)
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// policyAfter returns the first known policy with a higher serial, or nil. It serves
// the requests of other bus hosts.
func (f *follower) policyAfter(serial uint64) *attest.Envelope {
	if newer := f.trust.Since(serial); len(newer) > 0 {
		return newer[0].Envelope
	}
	return nil
}

// fetchPolicies requests newer policies from a coordinator and from the other bus hosts,
// and adds them to f.trust. The hosts are asked too, because the coordinator that replies
// here may be the very coordinator that the next policy removes.
//
// It returns an error if it rejects the policy of a host or, if no host replies, a policy
// of the coordinator. A failed request is not an error, because it is no fault of this
// host.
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
			return err // the error already names what to install
		}
		if err != nil {
			return fmt.Errorf("%w; if the admins confirm that policy, pin it on this host", err)
		}
	}
	return nil
}

// apply stores the newest policy and its accounts, unless that policy is already loaded. It
// reloads the server if the parties have changed, or if the server's accounts are unknown.
func (f *follower) apply(ctx context.Context) error {
	newest := f.trust.Newest()
	if newest == f.loaded {
		return nil
	}
	if err := f.store(newest); err != nil {
		return err
	}
	if f.loaded == nil || !bus.SameParties(&f.loaded.Policy, &newest.Policy) {
		// If the reload fails, it is unknown which accounts the server has.
		f.loaded = nil
		if err := f.reloader.Reload(ctx); err != nil {
			return err
		}
	}
	f.loaded = newest
	f.log.InfoContext(ctx, "policy in force", slog.Uint64("serial", newest.Serial), slog.Any("policy", newest.Digest))
	return nil
}

// store writes v and its accounts to the state directory. It writes the policy first, so
// that a restart never brings back earlier accounts.
func (f *follower) store(v *policy.Version) error {
	accounts, err := bus.ServerConfig(&v.Policy, f.accounts)
	if err != nil {
		return err
	}
	signed, err := v.Envelope.Encode()
	if err != nil {
		return err
	}
	const public = 0o644 // the server runs as another user
	if err := durable.Install(filepath.Join(f.state, policyFile), signed, public); err != nil {
		return err
	}
	return durable.Install(filepath.Join(f.state, AccountsFile), []byte(accounts), public)
}
