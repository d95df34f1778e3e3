package main

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/accepted"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func defaults() settings.Coordinator {
	var s settings.Coordinator
	s.Log = settings.DefaultLog
	s.NATS.Replicas = 1
	s.NATS.MaxAge = config.Duration(bus.DefaultMaxAge)
	s.NATS.MaxUnread = bus.DefaultMaxUnread
	s.NATS.Listen = "127.0.0.1:4222"
	s.WitnessTimeout = config.Duration(sequencer.DefaultTimeout)
	return s
}

func newCommand(environ []string) *cobra.Command {
	cmd := daemon.Command(environ, "reprosign-coordinator", "Open releases, count votes and maintain the evidence log", defaults(), serve)
	cmd.AddCommand(daemon.CheckCommand(environ, "Check whether a coordinator could start with this configuration", defaults(), check))
	cmd.AddCommand(migrateCommand())
	return cmd
}

// serve opens the database and the message bus, starting private servers where the settings
// name none, and then runs the coordinator until ctx is done.
func serve(ctx context.Context, s settings.Coordinator) error {
	if err := checkRequired(s); err != nil {
		return err
	}
	p, err := daemon.New(s.Log, s.Listen)
	if err != nil {
		return err
	}
	trust, err := config.LoadPolicy(s.Policy)
	if err != nil {
		return err
	}
	// Register the readiness checks for the database and the bus. Each fails until its
	// resource has been opened below.
	setDatabaseCheck, connect := p.Expect("database"), p.Bus(bus.RoleCoordinator, s.Name)
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		services, err := openDatabase(ctx, s, p.Log)
		if err != nil {
			return err
		}
		defer services.close(p.Log)
		w, err := store.OpenWriter(ctx, services.dsn, p.Log)
		if err != nil {
			return fmt.Errorf("reading database.dsn: %w", err)
		}
		defer w.Close()
		setDatabaseCheck(w.CheckSchema)
		if err := awaitSchema(ctx, w, p.Log); err != nil {
			return err
		}
		// Refuse a database that is an old copy: it lacks the pinned policy, although the
		// log has accepted that policy before.
		if err := accepted.CheckDatabase(ctx, w, s.Policy, trust.Newest()); err != nil {
			return err
		}
		// Add the stored policies to trust first, because the private bus must admit the
		// parties of the newest policy.
		if err := recallPolicies(ctx, trust, w); err != nil {
			return err
		}
		if err := services.openBus(ctx, s, trust.Newest(), p.Log); err != nil {
			return err
		}
		s.NATS.URL = services.natsURL
		conn, err := connect(ctx, s.NATS.Bus)
		if err != nil {
			return err
		}
		defer conn.Close()
		// connect waits until the bus admits this coordinator. The policy that adds it may
		// have been stored meanwhile.
		if err := recallPolicies(ctx, trust, w); err != nil {
			return err
		}
		return runCoordinator(ctx, p, s, trust, services, w, conn, ready)
	})
}

// runCoordinator connects the coordinator to the store, the bus and the log, calls ready,
// and runs all its loops until one fails or ctx is done.
func runCoordinator(ctx context.Context, p *daemon.Program, s settings.Coordinator, trust *policy.Chain, services *localServices, w *store.Writer, conn *bus.Conn, ready func()) error {
	openingKey, err := config.LoadKey(s.OpeningKey, s.Name)
	if err != nil {
		return err
	}
	seq, err := openLog(ctx, s, trust, w, p.Log)
	if err != nil {
		return err
	}
	reader, err := store.OpenReader(ctx, services.dsn)
	if err != nil {
		return err
	}
	defer reader.Close()
	err = conn.EnsureStreams(ctx, streamOptions(s))
	if err != nil {
		return err
	}

	// Keep the copy of the policies in the state directory up to date: now, after each
	// change of policy, and at the end.
	savePolicies(ctx, s.State, trust, p.Log)
	defer savePolicies(ctx, s.State, trust, p.Log) // onPolicy runs asynchronously, and may miss a last change
	onPolicy := func(ctx context.Context, v *policy.Version) error {
		savePolicies(ctx, s.State, trust, p.Log)
		return services.reconfigureBus(ctx, v)
	}
	coord, err := coordinator.New(coordinator.Config{
		Store: w, Reader: reader, Bus: conn, Prover: seq, Trust: trust, Key: openingKey, Log: p.Log, OnPolicy: onPolicy, Dashboard: s.PublicURL,
		Unable: conn.Unable,
	})
	if err != nil {
		return err
	}

	// Before any loop starts, store the pinned policies, and log what a restore from a
	// backup would otherwise lose.
	if err := coord.Prepare(ctx); err != nil {
		return err
	}
	if err := logLost(ctx, coord, s.Policy); err != nil {
		return err
	}
	// The fields are the policy chain, the bus, the database's reader and writer, and the
	// API that logs revocations.
	certificates := certificatePublisher{trust, conn, reader, w, coord.API()}
	// A backup from an earlier version may contain revocations that are stored but not yet
	// in the log.
	certificates.report(ctx, p.Log, certificates.logRevocations(ctx))

	// The examiner reports health findings, which describe what is wrong with the
	// installation. Register it, the metrics and the liveness check with p.
	examiner := coordinator.NewExaminer(coordinator.ExaminerConfig{
		Trust: trust, Key: openingKey.VerifierKey, Instance: health.ThisInstance(s.Listen),
		Sequencer: seq, Bus: conn, Reader: reader, Store: w, Directories: services.dataDirectories(s.State), Log: p.Log,
	})
	p.Diagnose(examiner.Findings)
	p.Measure(coord, seq)
	p.Live("log", seq.Alive)
	runAnchor, err := openAnchor(s.Anchor, w, p)
	if err != nil {
		return err
	}
	runWebhooks, err := openWebhooks(s, w, p)
	if err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return services.supervisePostgres(ctx, p.Log) })
	// While the readiness check fails, this coordinator leaves its work to other replicas.
	group.Go(func() error { return conn.WatchAbility(ctx, readinessCheck(w, seq, trust, openingKey.VerifierKey)) })
	group.Go(func() error { return seq.Run(ctx) })
	group.Go(func() error { return coord.Run(ctx) })
	group.Go(func() error { return keepStreams(ctx, s, trust, w, conn) })
	group.Go(func() error { return examiner.Run(ctx) })
	group.Go(func() error { return certificates.run(ctx, p.Log) })
	group.Go(func() error { return runAnchor(ctx) })
	group.Go(func() error { return runWebhooks(ctx) })
	group.Go(func() error { return conn.ServeAPI(ctx, examiner.Answering(coord.API())) })
	group.Go(func() error { return conn.ServeLog(ctx, coord.API()) })
	p.Log.InfoContext(ctx, "coordinator ready", slog.Any("coordinator", s.Name), slog.Any("policy", trust.Newest().Serial))
	ready()
	return group.Wait()
}
