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

// hasty waits for a server no longer than a test can. With less time to connect, it would pass
// over a healthy server on a busy machine.
var hasty = timeouts{
	connect: 2 * time.Second, statement: time.Second, quiet: 20 * time.Millisecond, life: time.Second,
	silent: 2 * time.Second, abandoned: 30 * time.Second,
}

// OpenHastyWriter, OpenHastyReader and MigrateHastily wait for a server no longer than a test can.
func OpenHastyWriter(ctx context.Context, dsn string) (*Writer, error) {
	return openWriter(ctx, dsn, nil, hasty)
}

func OpenHastyReader(ctx context.Context, dsn string) (*Reader, error) {
	return openReader(ctx, dsn, hasty)
}

func MigrateHastily(ctx context.Context, dsn string) error {
	return withMigrations(ctx, dsn, hasty, func(p *goose.Provider) error {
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
	_, err := parse(dsn)
	return err
}

// The two ways of Changes, each alone.
var (
	Listen  = (*Reader).listen
	Compare = (*Reader).compare
)

// OpenWatchfulWriter soon notices a silent server or coordinator. No other time limit ends within a test.
func OpenWatchfulWriter(ctx context.Context, dsn string) (*Writer, error) {
	return openWriter(ctx, dsn, nil, timeouts{
		connect: time.Hour, statement: time.Hour, quiet: time.Hour, life: time.Hour, silent: hasty.silent, abandoned: time.Second,
	})
}

// Transaction runs do as the writer runs its own.
func (w *Writer) Transaction(ctx context.Context, do func(pgx.Tx) error) error {
	return w.tx(ctx, "testing", do)
}
