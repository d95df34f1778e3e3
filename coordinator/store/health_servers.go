package store

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/internal/service/health"
)

// Servers probes each server of the connection string on a new connection, and returns its
// health.
func (w *Writer) Servers(ctx context.Context) []health.Server {
	return health.Probe(ctx, eachServer(w.pool.Config().ConnConfig), probeServer)
}

// eachServer splits a configuration with several hosts into one configuration for each
// server.
func eachServer(all *pgx.ConnConfig) []*pgx.ConnConfig {
	var configs []*pgx.ConnConfig
	first := &pgconn.FallbackConfig{Host: all.Host, Port: all.Port, TLSConfig: all.TLSConfig}
	for _, target := range append([]*pgconn.FallbackConfig{first}, all.Fallbacks...) {
		// With sslmode=prefer, each server appears twice: with and without TLS.
		if i := slices.IndexFunc(configs, func(c *pgx.ConnConfig) bool { return c.Host == target.Host && c.Port == target.Port }); i >= 0 {
			configs[i].Fallbacks = append(configs[i].Fallbacks, target)
			continue
		}
		c := all.Copy()
		c.Host = target.Host
		c.Port = target.Port
		c.TLSConfig = target.TLSConfig
		c.Fallbacks = nil
		c.ValidateConnect = nil
		c.DialFunc = dial // The pool's dial function would reject servers that the pool has stopped using.
		// The pool's hooks would close the pool's connections.
		c.Tracer = nil
		c.OnPgError = nil
		configs = append(configs, c)
	}
	return configs
}

func probeServer(ctx context.Context, config *pgx.ConnConfig) health.Server {
	s := health.Server{Host: config.Host}
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		refusal, refused := errors.AsType[*pgconn.PgError](err)
		s.Empty = refused && refusal.Code == codeNoDatabase
		s.Err = classify(err)
		return s
	}
	defer conn.Close(ctx) //nolint:errcheck // nothing was stored
	if secured, ok := conn.PgConn().Conn().(*tls.Conn); ok {
		s.Certificate = health.FirstToEnd(secured.ConnectionState())
	}
	var hasStandby bool // whether a synchronous standby is configured; only then is it tested below
	s.Err = conn.QueryRow(ctx, `
		SELECT current_setting('transaction_read_only') = 'off', current_setting('synchronous_standby_names') <> '',
		       current_setting('fsync') = 'off'`).Scan(&s.Primary, &hasStandby, &s.NoFsync)
	if !s.Primary || !hasStandby {
		return s
	}
	// Test the standby with a commit. This role may not read pg_stat_replication, and that
	// view still lists a frozen standby for a minute.
	_, err = conn.Exec(ctx, awaitStandby)
	_, cancelled := conn.PgConn().CustomData()[waitCancelled]
	s.Unconfirmed = cancelled || pgconn.Timeout(err)
	if !s.Unconfirmed {
		s.Err = err
	}
	return s
}
