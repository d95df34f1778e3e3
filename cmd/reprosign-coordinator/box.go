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
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/operate/box"
	"github.com/reprosign/reprosign/internal/operate/box/natsbox"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// databaseName is the database of a single box.
const databaseName = "reprosign"

// localServices is what runs beside the coordinator when its settings name no
// database or no bus: a private PostgreSQL and a NATS server of its own.
type localServices struct {
	dsn        string
	natsURL    string
	postgres   *box.Postgres
	nats       *natsbox.Server
	options    bus.ServerOptions // of nats
	log        *slog.Logger      // of nats
	configured policy.Policy     // whose parties nats knows
}

// openDatabase returns where the database is, and starts a private one if the
// settings name none: that one's schema it brings up to date, and leaves the
// dashboard's connection setting in the state directory, as dashboard.dsn.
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

// dashboardLogin is the dashboard's login in a private database. It may read
// the public views and nothing else, whatever role it asks for.
const dashboardLogin = "reprosign_dashboard_login"

func (l *localServices) createDashboardLogin(ctx context.Context, state string) error {
	if err := store.AdmitReader(ctx, l.dsn, dashboardLogin); err != nil {
		return err
	}
	return writeSetting(state, "dashboard.dsn", l.postgres.DSN(databaseName, dashboardLogin))
}

// supervisePostgres starts the private database again when it ends by itself: the
// kernel may kill any process, and nobody should have to come for that.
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
			// Its own children may need a moment to see that it is gone.
			log.WarnContext(ctx, "starting the private database failed, retrying", slog.Any("reason", err), slog.Any("pause", databaseRetryInterval))
			_ = retry.Sleep(ctx, databaseRetryInterval) // the loop ends with ctx
		}
	}
}

func (l *localServices) startPostgres(ctx context.Context, s settings.Coordinator, log *slog.Logger) error {
	err := config.CheckBlocked(s.State)
	if err != nil {
		return err
	}
	l.postgres, err = box.StartPostgres(ctx, box.PostgresOptions{
		Dir: filepath.Join(s.State, "postgresql"), Durable: true, Logger: log,
		Reader: box.Reader{Dir: s.Database.ReaderSocket, Database: databaseName, Login: dashboardLogin},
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

// openBus starts a NATS server for the parties of a policy if the settings
// name none. Its address is then in the state directory, as nats.url.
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
	l.nats, err = natsbox.Start(ctx, text, natsbox.Options{Dir: l.options.StoreDir, Logger: log})
	if err != nil {
		return err
	}
	l.configured = p.Policy
	l.natsURL = l.nats.ClientURL()
	if strings.HasPrefix(s.NATS.Listen, ":") { // no certificate is for 0.0.0.0
		l.natsURL = strings.Replace(l.natsURL, "0.0.0.0", "127.0.0.1", 1)
	}
	return writeSetting(s.State, "nats.url", l.natsURL)
}

// reconfigureBus lets the parties of a newer policy onto the bus that was started here,
// and nobody else. If they have changed, the server is started anew: a reload
// compares accounts while their clients change them (nats-server 2.15.2).
func (l *localServices) reconfigureBus(ctx context.Context, p *policy.Version) error {
	// A separate bus follows by itself, and a needless restart would interrupt every client.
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
	l.configured = policy.Policy{} // until it runs again
	nats, err := natsbox.Start(ctx, text, natsbox.Options{Dir: l.options.StoreDir, Listen: address.Host, Logger: l.log})
	if err != nil {
		return err
	}
	l.nats, l.configured = nats, p.Policy
	return nil
}

// writeSetting writes a connection setting for the other processes of the box,
// complete or not at all.
func writeSetting(state, name, value string) error {
	if err := durable.Replace(filepath.Join(state, name), []byte(value+"\n"), 0o600); err != nil {
		return fmt.Errorf("writing connection settings: %w", err)
	}
	return nil
}

// close stops what was started, the bus before the database.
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
