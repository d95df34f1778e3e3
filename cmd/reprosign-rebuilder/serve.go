package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/observe"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/compare"
	"github.com/reprosign/reprosign/rebuilder/roots"
)

// defaults returns the default settings. Sizes in the settings are in GiB.
func defaults() settings.Rebuilder {
	s := settings.Rebuilder{Slots: 1, Drain: config.Duration(time.Minute), Keep: rebuilder.DefaultKeep >> 30, Explain: true}
	s.Log, s.Backends = settings.DefaultLog, backend.DefaultSettings()
	s.Once.Patience = config.Duration(time.Minute)
	s.Sandbox.Level = "auto"
	s.Packages.Limit, s.Packages.Environments = roots.DefaultLimit>>30, roots.DefaultRoots
	s.Diffoscope.Program = autoDiffoscope
	s.Diffoscope.Timeout, s.Diffoscope.Memory = config.Duration(compare.DefaultTimeout), compare.DefaultMemory>>30
	return s
}

func newCommand(environ []string) *cobra.Command {
	cmd := daemon.Command(environ, "reprosign-rebuilder", "Build releases and sign the hashes of the results", defaults(), serve)
	cmd.AddCommand(daemon.CheckCommand(environ, "Check whether this machine can build, and say what to change", defaults(), check))
	cmd.AddCommand(onceCommand(environ))
	return cmd
}

// serve runs a rebuilder until ctx ends. It builds releases, compares files that differ,
// and, if packages.listen is set, serves its downloaded packages over HTTP.
func serve(ctx context.Context, s settings.Rebuilder) error {
	if err := checkSettings(s); err != nil {
		return &daemon.UsageError{Err: err}
	}
	p, err := daemon.New(s.Log, s.Listen)
	if err != nil {
		return err
	}
	o, err := loadOperator(s, p)
	if err != nil {
		return err
	}
	// Register the readiness checks before the program starts to serve them. Each fails
	// until it is set, and the final checks can be set only once the agent exists.
	connect, setPolicyCheck := p.Bus(bus.RoleRebuilder, s.Name), p.Expect("policy")
	setKeyCheck := p.Expect("key")
	setKeyCheck(o.keyAvailable)
	if err := o.keyAvailable(ctx); err != nil {
		p.Log.WarnContext(ctx, "votes will wait for ssh-agent", slog.Any("reason", err))
	}
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		return o.withAgent(ctx, connect, func(agent *rebuilder.Agent) error {
			comparer, err := newComparer(s, agent.Sandbox, o.conn, p)
			if err != nil {
				return err
			}
			setPolicyCheck(agent.Ready)
			setKeyCheck(func(ctx context.Context) error {
				if err := agent.CheckKey(ctx); err != nil {
					return err
				}
				return o.keyAvailable(ctx)
			})
			p.Measure(agent)
			findings := backend.ExamineSandbox(ctx, s, agent.Sandbox)
			p.Diagnose(func(context.Context) []health.Finding { return findings })
			p.Log.InfoContext(ctx, "agent ready", slog.String("rebuilder", s.Name), slog.Any("isolation", agent.Sandbox.Level()),
				slog.Int("slots", s.Slots), slog.Uint64("policy", agent.Trust.Newest().Serial))
			ready()
			group, ctx := errgroup.WithContext(ctx)
			group.Go(func() error { return agent.Run(ctx) })
			group.Go(func() error { return comparer(ctx) })
			if agent.Roots != nil && s.Packages.Listen != "" {
				packages := observe.Public{What: "packages", Address: s.Packages.Listen, Handler: agent.Roots, ReadTimeout: time.Minute, WriteTimeout: time.Hour}
				group.Go(func() error { return packages.Serve(ctx, p.Log, func() {}) })
			}
			return group.Wait()
		})
	})
}
