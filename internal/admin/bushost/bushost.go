// Package bushost keeps the accounts of a separate NATS server in line with the newest
// policy. [Run] runs beside each server. It needs no privilege on its machine: it writes a
// file without secrets, which the server's configuration includes, and requests the reload
// over the bus.
package bushost

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// The files in the state directory.
const (
	AccountsFile = "accounts.conf"
	policyFile   = "policy.json"
)

// Defaults returns the default settings.
func Defaults() settings.BusHost { return settings.BusHost{Log: settings.DefaultLog} }

// Run writes the server's accounts, and then updates them for each new policy until ctx
// ends.
func Run(ctx context.Context, s settings.BusHost) error {
	if s.Policy == "" || s.State == "" || s.ReloadSeed == "" || s.NATS.URL == "" || s.NATS.Seed == "" {
		return &daemon.UsageError{Err: errors.New("the settings policy, state, reload_seed, nats.url and nats.seed are required; reprosign join --role bus writes them")}
	}
	p, err := daemon.New(s.Log, s.Listen)
	if err != nil {
		return err
	}
	f := &follower{state: s.State, log: p.Log}
	if f.trust, err = loadTrustedPolicy(s); err != nil {
		return err
	}
	if f.accounts, err = AccountsFor(s.NATS.Seed, s.ReloadSeed); err != nil {
		return err
	}
	// The server cannot start without its accounts.
	if err := f.store(f.trust.Newest()); err != nil {
		return err
	}
	connect := p.Bus(bus.Follower.Role, bus.Follower.Name)
	setReadinessCheck := p.Expect("policy")
	return p.Run(ctx, func(ctx context.Context, ready func()) (err error) {
		if f.conn, err = connect(ctx, s.NATS); err != nil {
			return err
		}
		defer f.conn.Close()
		p.Diagnose(serverFindings(f.conn))
		if f.reloader, err = bus.Connect(ctx, bus.Config{URL: s.NATS.URL, CAFile: s.NATS.CA, SeedFile: s.ReloadSeed, Identity: bus.Reloader}); err != nil {
			return err
		}
		defer f.reloader.Close()
		return f.run(ctx, func(fault error) {
			setReadinessCheck(func(context.Context) error { return fault })
			ready()
		})
	})
}

// serverFindings returns a function that reports the health of this host's server and of
// its certificate.
func serverFindings(conn *bus.Conn) func(context.Context) []health.Finding {
	recent := health.NewRecent(func(ctx context.Context) []health.Finding {
		servers := conn.Servers(ctx)
		findings := health.OfServers(health.RoleBus, servers, time.Now())
		if len(servers) == 1 && !servers[0].Works() {
			findings[0].Advice = "start nats-server on this machine; the service that `reprosign join` creates is reprosign-nats"
		}
		return findings
	})
	return func(ctx context.Context) []health.Finding {
		findings := recent.Findings(ctx)
		// The placeholder health.Checking means that no result exists yet. Omit it, because
		// its level, Stopped, would look like an outage.
		if slices.Contains(findings, health.Checking) {
			return nil
		}
		return findings
	}
}

// AccountsFor returns the options from which [AccountsFile] is generated. They contain the
// public keys of the seed files followerSeed and reloaderSeed.
func AccountsFor(followerSeed, reloaderSeed string) (bus.ServerOptions, error) {
	follower, err := bus.LoadSeed(followerSeed)
	if err != nil {
		return bus.ServerOptions{}, err
	}
	reloader, err := bus.LoadSeed(reloaderSeed)
	return bus.ServerOptions{AccountsOnly: true, Follower: follower.Public(), Reloader: reloader.Public()}, err
}

// loadTrustedPolicy returns the pinned policy, which the settings name, or the policy that
// an earlier run verified and stored, if that is newer. A removed party thus stays locked
// out after a restart, even while no coordinator is reachable.
func loadTrustedPolicy(s settings.BusHost) (*policy.Chain, error) {
	pinned, err := config.LoadPolicy(s.Policy)
	if err != nil {
		return nil, err
	}
	learned, err := config.LoadPolicy(filepath.Join(s.State, policyFile))
	if errors.Is(err, fs.ErrNotExist) || err == nil && learned.Newest().Serial <= pinned.Newest().Serial {
		return pinned, nil
	}
	return learned, err
}
