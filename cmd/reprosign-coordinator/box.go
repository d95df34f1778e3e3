package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/natsserver"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// databaseName is the name of the database in the private PostgreSQL server.
const databaseName = "reprosign"

// localServices holds the addresses of the database and the bus, and the private PostgreSQL
// and NATS servers that the coordinator runs if its settings name no external ones.
type localServices struct {
	dsn        string
	natsURL    string
	postgres   *postgres.Postgres
	nats       *natsserver.Server
	options    bus.ServerOptions // options of the private NATS server
	log        *slog.Logger      // logger of the private NATS server
	configured policy.Policy     // policy whose parties the private NATS server admits
}

// openDatabase returns localServices with the database's DSN. If the settings name no
// database, it starts a private server, migrates its schema, and writes the dashboard's DSN
// to dashboard.dsn in the state directory. The caller must close the result.
func openDatabase(ctx context.Context, s settings.Coordinator, log *slog.Logger) (*localServices, error) {
	l := &localServices{dsn: s.Database.DSN, natsURL: s.NATS.URL}
	if l.dsn != "" {
		return l, nil
	}
	if err := l.startPostgres(ctx, s, log); err != nil {
		return nil, err
	}
	err := migrate(ctx, l.dsn, log)
	if err == nil {
		err = l.createDashboardLogin(ctx, s.State)
	}
	if err != nil {
		l.close(log)
		return nil, err
	}
	return l, nil
}

// dashboardLogin is the dashboard's login in a private database. It is a member of only the
// role that reads the public views.
const dashboardLogin = "reprosign_dashboard_login"

// createDashboardLogin creates dashboardLogin, and writes its DSN to dashboard.dsn in the
// directory state.
func (l *localServices) createDashboardLogin(ctx context.Context, state string) error {
	if err := store.AdmitReader(ctx, l.dsn, dashboardLogin); err != nil {
		return err
	}
	return writeSetting(state, "dashboard.dsn", l.postgres.DSN(databaseName, dashboardLogin))
}

// supervisePostgres restarts the private database whenever it exits, until ctx is done. The
// kernel may kill any process, and that should not require an operator's intervention.
func (l *localServices) supervisePostgres(ctx context.Context, log *slog.Logger) error {
	if l.postgres == nil {
		return nil
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-l.postgres.Exited():
		}
		if ctx.Err() != nil {
			return nil //nolint:nilerr // stopping is no failure
		}
		log.ErrorContext(ctx, "private database exited, restarting it")
		if err := l.postgres.Restart(ctx); err != nil {
			// The old server's child processes may need a moment to notice that it has
			// exited.
			log.WarnContext(ctx, "starting the private database failed, retrying", slog.Any("reason", err), slog.Any("pause", databaseRetryInterval))
			_ = retry.Sleep(ctx, databaseRetryInterval) // the loop ends with ctx
		}
	}
}

// startPostgres starts the private PostgreSQL server, creates the database if it is
// missing, and sets l.postgres and l.dsn.
func (l *localServices) startPostgres(ctx context.Context, s settings.Coordinator, log *slog.Logger) error {
	// A move or a restore of the installation blocks the state directory against a start.
	err := config.CheckBlocked(s.State)
	if err != nil {
		return err
	}
	l.postgres, err = postgres.StartPostgres(ctx, postgres.Options{
		Dir: filepath.Join(s.State, "postgresql"), Durable: true, Logger: log,
		Reader: postgres.Reader{Dir: s.Database.ReaderSocket, Database: databaseName, Login: dashboardLogin},
	})
	if err != nil {
		return failure.Advise(err, "the private database does not start; reprosign doctor on this machine says what to do")
	}
	if err := l.postgres.EnsureDatabase(ctx, databaseName); err != nil {
		l.close(log)
		return err
	}
	l.dsn = l.postgres.DSN(databaseName, "postgres")
	return nil
}

// openBus starts a private NATS server for the parties of p, unless the settings name a
// bus. It writes the server's URL to nats.url in the state directory.
func (l *localServices) openBus(ctx context.Context, s settings.Coordinator, p *policy.Version, log *slog.Logger) error {
	if l.natsURL != "" {
		return nil
	}
	l.log = log
	l.options = bus.ServerOptions{Listen: s.NATS.Listen, WebSocket: s.NATS.WebSocket, StoreDir: filepath.Join(s.State, "nats")}
	if s.NATS.Certificate != "" {
		file, err := config.SecretFile(s.NATS.Certificate)
		if err != nil {
			return err
		}
		l.options.TLSCert, l.options.TLSKey = file, file
	}
	text, err := bus.ServerConfig(&p.Policy, l.options)
	if err != nil {
		return err
	}
	l.nats, err = natsserver.Start(ctx, text, natsserver.Options{Dir: l.options.StoreDir, Logger: log})
	if err != nil {
		return err
	}
	l.configured = p.Policy
	l.natsURL = l.nats.ClientURL()
	// A server that listens on all interfaces has 0.0.0.0 in its URL, and no TLS
	// certificate is valid for that address.
	if strings.HasPrefix(s.NATS.Listen, ":") {
		l.natsURL = strings.Replace(l.natsURL, "0.0.0.0", "127.0.0.1", 1)
	}
	return writeSetting(s.State, "nats.url", l.natsURL)
}

// reconfigureBus makes the private NATS server, if there is one, admit exactly the parties
// of p. If the parties have changed, it restarts the server. A reload would be a data race
// in nats-server 2.15.2, which compares accounts while their clients modify them.
func (l *localServices) reconfigureBus(ctx context.Context, p *policy.Version) error {
	// An external bus is not configured from here. A private bus is left running if the
	// parties are the same, because a restart interrupts every client.
	if l.nats == nil || bus.SameParties(&l.configured, &p.Policy) {
		return nil
	}
	text, err := bus.ServerConfig(&p.Policy, l.options)
	if err != nil {
		return err
	}
	address, err := url.Parse(l.nats.ClientURL()) // the port may have been chosen at the first start
	if err != nil {
		return fmt.Errorf("address of the bus: %w", err)
	}
	l.nats.Shutdown()
	// The stopped server admits nobody. If the start below fails, the next call must not
	// return early.
	l.configured = policy.Policy{}
	nats, err := natsserver.Start(ctx, text, natsserver.Options{Dir: l.options.StoreDir, Listen: address.Host, Logger: l.log})
	if err != nil {
		return err
	}
	l.nats, l.configured = nats, p.Policy
	return nil
}

// writeSetting atomically writes value to the file name in the directory state, where the
// other processes on this machine read it.
func writeSetting(state, name, value string) error {
	if err := durable.Replace(filepath.Join(state, name), []byte(value+"\n"), 0o600); err != nil {
		return fmt.Errorf("writing connection settings: %w", err)
	}
	return nil
}

// close stops the private servers, the bus before the database.
func (l *localServices) close(log *slog.Logger) {
	if l.nats != nil {
		l.nats.Shutdown()
	}
	if l.postgres != nil {
		if err := l.postgres.Stop(); err != nil {
			log.Error("stopping the private database failed", slog.Any("reason", err))
		}
	}
}

// dataDirectories returns the data directories of the private servers below the directory
// state, keyed by their names in health findings.
func (l *localServices) dataDirectories(state string) map[string]string {
	all := map[string]string{}
	if l.postgres != nil {
		all[health.DatabaseDisk] = filepath.Join(state, "postgresql")
	}
	if l.nats != nil {
		all[health.BusDisk] = filepath.Join(state, "nats")
	}
	return all
}
