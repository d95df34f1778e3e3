package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/pressly/goose/v3"
)

// Unmigrate takes every migration after a version back; after 0, and with them all
// that the database holds.
func Unmigrate(ctx context.Context, dsn string, version int64) error {
	return withMigrations(ctx, dsn, ownerTimeouts, func(p *goose.Provider) error {
		_, err := p.DownTo(ctx, version)
		return err
	})
}

// shortTimeouts waits for a server no longer than a test can. With less time to connect, it would pass
// over a healthy server on a busy machine.
var shortTimeouts = timeouts{
	connect: 2 * time.Second, statement: time.Second, listenIdle: 20 * time.Millisecond, lifetime: time.Second,
	probe: 2 * time.Second, idleTx: 30 * time.Second,
}

// OpenHastyWriter, OpenHastyReader and MigrateHastily wait for a server no longer than a test can.
func OpenHastyWriter(ctx context.Context, dsn string) (*Writer, error) {
	return openWriter(ctx, dsn, nil, shortTimeouts)
}

func OpenHastyReader(ctx context.Context, dsn string) (*Reader, error) {
	return openReader(ctx, dsn, shortTimeouts)
}

func MigrateHastily(ctx context.Context, dsn string) error {
	return withMigrations(ctx, dsn, shortTimeouts, func(p *goose.Provider) error {
		_, err := p.Up(ctx)
		return err
	})
}

// MakeReadOnly makes a connection of the pool what all are of a server that is
// made read-only.
func (w *Writer) MakeReadOnly(ctx context.Context) error {
	_, err := w.pool.Exec(ctx, `SET default_transaction_read_only = on`)
	return err
}

// Dial connects as the store does.
var Dial = dial

// CheckSettings reports whether a connection string is understood, and connects to nobody.
func CheckSettings(dsn string) error {
	_, err := parseDSN(dsn)
	return err
}

// The two ways of Changes, each alone.
var (
	Listen  = (*Reader).listen
	Compare = (*Reader).pollSnapshot
)

// OpenWatchfulWriter soon notices a silent server or coordinator. No other time limit ends within a test.
func OpenWatchfulWriter(ctx context.Context, dsn string) (*Writer, error) {
	return openWriter(ctx, dsn, nil, timeouts{
		connect: time.Hour, statement: time.Hour, listenIdle: time.Hour, lifetime: time.Hour, probe: shortTimeouts.probe, idleTx: time.Second,
	})
}

// Transaction runs do as the writer runs its own.
func (w *Writer) Transaction(ctx context.Context, do func(pgx.Tx) error) error {
	return w.tx(ctx, "testing", do)
}
