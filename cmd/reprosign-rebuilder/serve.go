package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/backends"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/observe"
	"github.com/reprosign/reprosign/internal/program"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/compare"
	"github.com/reprosign/reprosign/rebuilder/roots"
)

// settings are the agent's; deploy/config/rebuilder.toml explains each.
type settings struct {
	Name    string          `toml:"name" help:"the rebuilder's name in the policy"`
	Policy  string          `toml:"policy" help:"file with the pinned, signed policy"`
	Key     string          `toml:"key" help:"file with the attestation key"`
	Spool   string          `toml:"spool" help:"directory of this agent's spool"`
	Slots   int             `toml:"slots" help:"number of builds at the same time"`
	Timeout config.Duration `toml:"timeout" help:"timeout of one build"`
	Drain   config.Duration `toml:"drain" help:"how long running builds may continue when the agent stops"`
	Listen  string          `toml:"listen" help:"address for metrics and health checks"`
	Replay  bool            `toml:"replay" help:"request all receipts again and resend what the coordinator lost; use it once after a restore"`
	Keep    int             `toml:"keep" help:"size limit of the logs and outputs of finished builds in GB"`
	Explain bool            `toml:"explain" help:"upload logs and differing outputs to the coordinators after the embargo, so that everybody can see why builds differ"`
	Log     program.Log     `toml:"log"`
	NATS    program.Bus     `toml:"nats"`
	Sandbox struct {
		Level    string   `toml:"level" help:"auto, bwrap, userns, uid or none"`
		Insecure bool     `toml:"insecure" help:"permit level none; such votes never count"`
		WorkDir  string   `toml:"work_dir" help:"directory for builds"`
		Secrets  []string `toml:"secrets" help:"more files that no build may read"`
		ReadOnly []string `toml:"read_only" help:"more directories of the host that builds may read"`
		UIDBase  int      `toml:"uid_base" help:"first user id for builds, if the agent runs as root"`
		UIDCount int      `toml:"uid_count" help:"number of user ids for builds"`
	} `toml:"sandbox"`
	Sources struct {
		FileRoots []string `toml:"file_roots" help:"directories from which sources with file URLs may be read, in Debian and command recipes"`
	} `toml:"sources"`
	Packages struct {
		Dir          string   `toml:"dir" help:"directory for the packages of build environments; empty disables build environments"`
		Limit        int      `toml:"limit" help:"size limit of the stored packages in GB"`
		Environments int      `toml:"environments" help:"how many installed build environments are kept"`
		Listen       string   `toml:"listen" help:"address that serves the stored packages to other agents of this operator"`
		Peers        []string `toml:"peers" help:"URLs of other agents of this operator that serve packages"`
	} `toml:"packages"`
	Diffoscope struct {
		Program string          `toml:"program" help:"the program diffoscope, which compares files that rebuilders built differently; empty disables comparisons"`
		Timeout config.Duration `toml:"timeout" help:"timeout of one comparison"`
		Memory  int             `toml:"memory" help:"memory limit of each process of a comparison in GB"`
	} `toml:"diffoscope"`
	backends.Settings
}

func defaults() settings {
	s := settings{Slots: 1, Drain: config.Duration(time.Minute), Keep: rebuilder.DefaultKeep >> 30, Explain: true}
	s.Log, s.Settings = program.DefaultLog, backends.Defaults()
	s.Sandbox.Level = "auto"
	s.Packages.Limit, s.Packages.Environments = roots.DefaultLimit>>30, roots.DefaultRoots
	s.Diffoscope.Timeout, s.Diffoscope.Memory = config.Duration(compare.DefaultTimeout), compare.DefaultMemory>>30
	return s
}

func newCommand(environ []string) *cobra.Command {
	cmd := program.Command(environ, "reprosign-rebuilder", "Build releases and sign the hashes of the results", defaults(), serve)
	cmd.AddCommand(checkCommand(environ))
	return cmd
}

func serve(ctx context.Context, s settings) error {
	if err := s.check(); err != nil {
		return &program.UsageError{Err: err}
	}
	p, err := program.New(s.Log, s.Listen)
	if err != nil {
		return err
	}
	trust, err := config.LoadPolicy(s.Policy)
	if err != nil {
		return err
	}
	key, err := config.LoadKey(s.Key, s.Name)
	if err != nil {
		return err
	}
	var conn *bus.Conn // there before anything is built
	all, err := s.enabledBackends(func(ctx context.Context, f attest.Source) (io.ReadCloser, error) {
		return conn.OpenFile(ctx, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size})
	})
	if err != nil {
		return err
	}
	connect, policies := p.Bus(bus.RoleRebuilder, s.Name), p.Expect("policy")
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		spool, err := openSpool(s)
		if err != nil {
			return err
		}
		defer spool.Close()
		box, err := openSandbox(ctx, s, p.Log)
		if err != nil {
			return err
		}
		// The connection outlives ctx: a draining agent still publishes.
		if conn, err = connect(ctx, s.NATS); err != nil {
			return err
		}
		defer conn.Close()
		store, err := openRoots(ctx, s, box, conn, p)
		if err != nil {
			return err
		}
		if store != nil {
			defer store.Close()
		}
		comparer, err := newComparer(s, box, conn, p)
		if err != nil {
			return err
		}
		cfg := rebuilder.Config{
			Name: s.Name, Key: key, Trust: trust, Bus: conn, Spool: spool, Sandbox: box, Slots: s.Slots, Roots: store,
			Backends: all, Timeout: time.Duration(s.Timeout), Drain: time.Duration(s.Drain), Log: p.Log,
			Keep: int64(s.Keep) << 30,
		}
		if s.Explain {
			cfg.Explainer = conn
		}
		agent, err := rebuilder.New(cfg)
		if err != nil {
			return err
		}
		policies(agent.Ready)
		p.Measure(agent)
		p.Log.InfoContext(ctx, "agent ready", slog.String("rebuilder", s.Name), slog.Any("isolation", box.Level()), slog.Int("slots", s.Slots), slog.Uint64("policy", trust.Newest().Serial))
		ready()
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() error { return agent.Run(ctx) })
		if comparer != nil {
			group.Go(func() error { return comparer.Run(ctx) })
		}
		if store != nil && s.Packages.Listen != "" {
			packages := observe.Public{What: "packages", Address: s.Packages.Listen, Handler: store, ReadTimeout: time.Minute, WriteTimeout: time.Hour}
			group.Go(func() error { return packages.Serve(ctx, p.Log, func() {}) })
		}
		return group.Wait()
	})
}

func openSpool(s settings) (*rebuilder.Spool, error) {
	spool, err := rebuilder.OpenSpool(s.Spool)
	if err != nil || !s.Replay {
		return spool, err
	}
	if err := spool.Replay(); err != nil {
		return nil, errors.Join(err, spool.Close())
	}
	return spool, nil
}
