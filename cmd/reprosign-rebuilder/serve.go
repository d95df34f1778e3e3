package main

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/cmd/internal/backends"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/observe"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/compare"
	"github.com/reprosign/reprosign/rebuilder/roots"
)

// settings are the agent's; deploy/config/rebuilder.toml explains each.
type settings struct {
	Name    string          `toml:"name" help:"the rebuilder's name in the policy"`
	Policy  string          `toml:"policy" help:"file with the pinned, signed policy"`
	Key     string          `toml:"key" help:"file with the attestation key, or with the OpenSSH public key of one in ssh-agent"`
	Spool   string          `toml:"spool" help:"directory for the statements and outputs of this process"`
	Slots   int             `toml:"slots" help:"number of builds at the same time"`
	Timeout config.Duration `toml:"timeout" help:"timeout of one build"`
	Drain   config.Duration `toml:"drain" help:"how long running builds may continue when the rebuilder stops"`
	Listen  string          `toml:"listen" help:"address for metrics and health checks"`
	Replay  bool            `toml:"replay" help:"request all receipts again and resend what the coordinator lost; use it once after a restore"`
	Keep    int             `toml:"keep" help:"size limit of the logs and outputs of finished builds in GB"`
	Explain bool            `toml:"explain" help:"upload logs and differing outputs to the coordinators after the embargo, so that everybody can see why builds differ"`
	Log     program.Log     `toml:"log"`
	NATS    program.Bus     `toml:"nats"`
	Once    struct {
		Every    config.Duration `toml:"every" help:"time between two runs of the command once; 0 means a day"`
		Patience config.Duration `toml:"patience" help:"how long the command once waits for an unavailable bus or coordinator"`
	} `toml:"once"`
	Sandbox struct {
		Level    string   `toml:"level" help:"auto, bwrap, userns, uid or none"`
		Insecure bool     `toml:"insecure" help:"permit level none; such votes never count"`
		WorkDir  string   `toml:"work_dir" help:"directory for builds"`
		Secrets  []string `toml:"secrets" help:"more files that no build may read"`
		ReadOnly []string `toml:"read_only" help:"more directories of the host that builds may read"`
		UIDBase  int      `toml:"uid_base" help:"first user id for builds, if the rebuilder runs as root"`
		UIDCount int      `toml:"uid_count" help:"number of user ids for builds"`
	} `toml:"sandbox"`
	Sources struct {
		FileRoots []string `toml:"file_roots" help:"directories from which sources with file URLs may be read, in Debian and command recipes"`
	} `toml:"sources"`
	Packages struct {
		Dir                 string   `toml:"dir" help:"directory for the packages of build environments; empty disables build environments"`
		Limit               int      `toml:"limit" help:"size limit of the stored packages in GB"`
		Environments        int      `toml:"environments" help:"how many installed build environments are kept"`
		Listen              string   `toml:"listen" help:"address that serves the stored packages to other rebuilders of this operator"`
		Peers               []string `toml:"peers" help:"URLs of other rebuilders of this operator that serve packages"`
		RegistryCredentials string   `toml:"registry_credentials" help:"file with the credentials for container registries, as skopeo login writes it"`
	} `toml:"packages"`
	Diffoscope struct {
		Program string          `toml:"program" help:"path of diffoscope, which compares files that differ; auto uses it if it is installed, empty disables comparisons"`
		Timeout config.Duration `toml:"timeout" help:"timeout of one comparison"`
		Memory  int             `toml:"memory" help:"memory limit of each process of a comparison in GB"`
	} `toml:"diffoscope"`
	backends.Settings
}

func defaults() settings {
	s := settings{Slots: 1, Drain: config.Duration(time.Minute), Keep: rebuilder.DefaultKeep >> 30, Explain: true}
	s.Log, s.Settings = program.DefaultLog, backends.Defaults()
	s.Once.Patience = config.Duration(time.Minute)
	s.Sandbox.Level = "auto"
	s.Packages.Limit, s.Packages.Environments = roots.DefaultLimit>>30, roots.DefaultRoots
	s.Diffoscope.Program = autoDiffoscope
	s.Diffoscope.Timeout, s.Diffoscope.Memory = config.Duration(compare.DefaultTimeout), compare.DefaultMemory>>30
	return s
}

func newCommand(environ []string) *cobra.Command {
	cmd := program.Command(environ, "reprosign-rebuilder", "Build releases and sign the hashes of the results", defaults(), serve)
	cmd.AddCommand(checkCommand(environ), onceCommand(environ))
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
	o, err := loadOperator(s, p)
	if err != nil {
		return err
	}
	connect, policies := p.Bus(bus.RoleRebuilder, s.Name), p.Expect("policy")
	keys := p.Expect("key")
	keys(o.keyAvailable)
	if err := o.keyAvailable(ctx); err != nil {
		p.Log.WarnContext(ctx, "votes will wait for ssh-agent", slog.Any("reason", err))
	}
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		return o.withAgent(ctx, connect, func(agent *rebuilder.Agent) error {
			comparer, err := newComparer(s, agent.Sandbox, o.conn, p)
			if err != nil {
				return err
			}
			policies(agent.Ready)
			keys(func(ctx context.Context) error { return cmp.Or(agent.CheckKey(ctx), o.keyAvailable(ctx)) })
			p.Measure(agent)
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
