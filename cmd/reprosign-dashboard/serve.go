package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/observe"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// Timeouts of the public HTTP server.
const (
	readTimeout  = 10 * time.Second
	writeTimeout = time.Minute // an evidence bundle of some megabytes over a slow line
	idleTimeout  = 2 * time.Minute
	// retryInterval is the time between two attempts to reach the database.
	retryInterval = time.Second
)

func defaults() settings.Dashboard {
	var s settings.Dashboard
	s.Listen = "127.0.0.1:8080"
	s.Log = settings.DefaultLog
	return s
}

func newCommand(environ []string) *cobra.Command {
	var cmd *cobra.Command
	serve := func(ctx context.Context, s settings.Dashboard) error {
		return run(ctx, s, cmd.Flag("config").Value.String())
	}
	cmd = daemon.Command(environ, "reprosign-dashboard", "Show releases, votes and evidence, and serve the log", defaults(), serve)
	cmd.AddCommand(daemon.CheckCommand(environ, "Check whether a dashboard could start with this configuration", defaults(), check))
	return cmd
}

// checkRequired returns a usage error if the dashboard cannot start with the settings s.
func checkRequired(s settings.Dashboard) error {
	if (s.Database.DSN == "") == (s.Database.DSNFile == "") {
		return &daemon.UsageError{Err: errors.New("the configuration names no database, or two; set either database.dsn or database.dsn_file")}
	}
	if err := s.CheckInstallPage(); err != nil {
		return &daemon.UsageError{Err: err}
	}
	if err := s.Owner.Check(); err != nil {
		return &daemon.UsageError{Err: err}
	}
	return nil
}

func check(ctx context.Context, c *daemon.Checkup, s settings.Dashboard) {
	if !c.Report("settings", "complete", checkRequired(s)) {
		return
	}
	within, cancel := context.WithTimeout(ctx, daemon.CheckTime)
	defer cancel()
	reader, err := tryReader(within, s)
	if err == nil {
		reader.Close()
	}
	c.Report("database", "its schema is up to date", err)
}

// run waits for the database, and then serves the dashboard until ctx is done. configFile
// is the path of the settings, or "". If the setting install_page is empty, the link to
// that page is read from a file beside configFile.
func run(ctx context.Context, s settings.Dashboard, configFile string) error {
	p, err := daemon.New(s.Log, s.Metrics)
	if err != nil {
		return err
	}
	if err := checkRequired(s); err != nil {
		return err
	}
	setDatabaseCheck := p.Expect("database")
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		reader, err := openReader(ctx, s, p.Log)
		if err != nil {
			return err
		}
		defer reader.Close()
		setDatabaseCheck(reader.Check)
		group, ctx := errgroup.WithContext(ctx)
		board, err := dashboard.New(dashboard.Config{Reader: reader, Logger: p.Log, Changes: reader.Changes(ctx)})
		if err != nil {
			return err
		}
		if err := board.SetOwner(s.Owner.Name, s.Owner.URL); err != nil {
			return err
		}
		board.SetInstallPage(func() string { return s.FindInstallPage(configFile) })
		p.Measure(board)
		group.Go(func() error { board.Run(ctx); return nil })
		group.Go(func() error {
			return observe.Public{
				What: "the pages", Address: s.Listen, Handler: board.Handler(),
				ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout,
			}.Serve(ctx, p.Log, ready)
		})
		return group.Wait()
	})
}

// openReader opens the database, and retries until that succeeds or ctx is done. At boot
// the database may start later than the dashboard, or its schema may not be migrated yet.
func openReader(ctx context.Context, s settings.Dashboard, log *slog.Logger) (*store.Reader, error) {
	for lastLogged := ""; ; {
		reader, err := tryReader(ctx, s)
		if err == nil {
			return reader, nil
		}
		if err.Error() != lastLogged {
			lastLogged = err.Error()
			log.WarnContext(ctx, "waiting for the database", slog.Any("reason", err))
		}
		if err := retry.Sleep(ctx, retryInterval); err != nil {
			return nil, err
		}
	}
}

// tryReader makes one attempt to open the database and check its schema. It reads the DSN
// file each time, because the coordinator may not have written it yet.
func tryReader(ctx context.Context, s settings.Dashboard) (*store.Reader, error) {
	dsn, from := s.Database.DSN, "database.dsn"
	if s.Database.DSNFile != "" {
		data, err := config.ReadSecretFile(s.Database.DSNFile)
		if err != nil {
			return nil, err
		}
		dsn, from = string(data), s.Database.DSNFile
	}
	reader, err := store.OpenReader(ctx, dsn)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", from, err)
	}
	if err := reader.Check(ctx); err != nil {
		reader.Close()
		return nil, err
	}
	return reader, nil
}
