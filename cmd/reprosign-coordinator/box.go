package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/operate/box"
	"github.com/reprosign/reprosign/internal/operate/box/natsbox"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// databaseName is the database of a single box.
const databaseName = "reprosign"

// single is what runs beside the coordinator when its settings name no
// database or no bus: a private PostgreSQL and a NATS server of its own.
type single struct {
	dsn      string
	natsURL  string
	postgres *box.Postgres
	nats     *natsbox.Server
	options  bus.ServerOptions // of nats
	log      *slog.Logger      // of nats
	admitted policy.Policy     // whose parties nats knows
}

// openDatabase returns where the database is, and starts a private one if the
// settings name none: that one's schema it brings up to date, and leaves the
// dashboard's connection setting in the state directory, as dashboard.dsn.
func openDatabase(ctx context.Context, s settings.Coordinator, log *slog.Logger) (*single, error) {
	b := &single{dsn: s.Database.DSN, natsURL: s.NATS.URL}
	if b.dsn != "" {
		return b, nil
	}
	if err := b.startPostgres(ctx, s, log); err != nil {
		return nil, err
	}
	err := migrate(ctx, b.dsn, log)
	if err == nil {
		err = b.admitDashboard(ctx, s.State)
	}
	if err != nil {
		b.close(log)
		return nil, err
	}
	return b, nil
}

// dashboardLogin is the dashboard's login in a private database. It may read
// the public views and nothing else, whatever role it asks for.
const dashboardLogin = "reprosign_dashboard_login"

func (b *single) admitDashboard(ctx context.Context, state string) error {
	if err := store.AdmitReader(ctx, b.dsn, dashboardLogin); err != nil {
		return err
	}
	return writeSetting(state, "dashboard.dsn", b.postgres.DSN(databaseName, dashboardLogin))
}

// keepPostgres starts the private database again when it ends by itself: the
// kernel may kill any process, and nobody should have to come for that.
func (b *single) keepPostgres(ctx context.Context, log *slog.Logger) error {
	if b.postgres == nil {
		return nil
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-b.postgres.Exited():
		}
		if ctx.Err() != nil {
			return nil
		}
		log.ErrorContext(ctx, "private database exited, restarting it")
		if err := b.postgres.Restart(ctx); err != nil {
			// Its own children may need a moment to see that it is gone.
			log.WarnContext(ctx, "starting the private database failed, retrying", slog.Any("reason", err), slog.Any("pause", databasePause))
			_ = retry.Sleep(ctx, databasePause) // the loop ends with ctx
		}
	}
}

func (b *single) startPostgres(ctx context.Context, s settings.Coordinator, log *slog.Logger) error {
	err := box.CheckBlocked(s.State)
	if err != nil {
		return err
	}
	b.postgres, err = box.StartPostgres(ctx, box.PostgresOptions{
		Dir: filepath.Join(s.State, "postgresql"), Durable: true, Logger: log,
		Reader: box.Reader{Dir: s.Database.ReaderSocket, Database: databaseName, Login: dashboardLogin},
	})
	if err != nil {
		return err
	}
	if err := b.postgres.EnsureDatabase(ctx, databaseName); err != nil {
		b.close(log)
		return err
	}
	b.dsn = b.postgres.DSN(databaseName, "postgres")
	return nil
}

// openBus starts a NATS server for the parties of a policy if the settings
// name none. Its address is then in the state directory, as nats.url.
func (b *single) openBus(ctx context.Context, s settings.Coordinator, p *policy.Version, log *slog.Logger) error {
	if b.natsURL != "" {
		return nil
	}
	b.log = log
	b.options = bus.ServerOptions{Listen: s.NATS.Listen, StoreDir: filepath.Join(s.State, "nats")}
	if s.NATS.Certificate != "" {
		file, err := config.SecretFile(s.NATS.Certificate)
		if err != nil {
			return err
		}
		b.options.TLSCert, b.options.TLSKey = file, file
	}
	text, err := bus.ServerConfig(&p.Policy, b.options)
	if err != nil {
		return err
	}
	b.nats, err = natsbox.Start(ctx, text, natsbox.Options{Dir: b.options.StoreDir, Logger: log})
	if err != nil {
		return err
	}
	b.natsURL, b.admitted = b.nats.ClientURL(), p.Policy
	return writeSetting(s.State, "nats.url", b.natsURL)
}

// admit lets the parties of a newer policy onto the bus that was started here,
// and nobody else. If they have changed, the server is started anew: a reload
// compares accounts while their clients change them (nats-server 2.15.2).
func (b *single) admit(ctx context.Context, p *policy.Version) error {
	if b.nats == nil {
		return nil // its operator runs reprosign nats-config
	}
	text, err := bus.ServerConfig(&p.Policy, b.options)
	if err != nil {
		return err
	}
	b.admitted.Serial = p.Serial // it is only in a comment
	if running, err := bus.ServerConfig(&b.admitted, b.options); err == nil && running == text {
		return nil // a restart would interrupt every client
	}
	address, err := url.Parse(b.natsURL) // the port may have been chosen at the first start
	if err != nil {
		return fmt.Errorf("address of the bus: %w", err)
	}
	b.nats.Shutdown()
	b.admitted = policy.Policy{} // until it runs again
	nats, err := natsbox.Start(ctx, text, natsbox.Options{Dir: b.options.StoreDir, Listen: address.Host, Logger: b.log})
	if err != nil {
		return err
	}
	b.nats, b.admitted = nats, p.Policy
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
func (b *single) close(log *slog.Logger) {
	if b.nats != nil {
		b.nats.Shutdown()
	}
	if b.postgres != nil {
		if err := b.postgres.Stop(); err != nil {
			log.Error("stopping the private database failed", slog.Any("reason", err))
		}
	}
}
