package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/pressly/goose/v3"
)

// Unmigrate rolls back all migrations after version. Version 0 rolls back everything, which
// deletes all data.
func Unmigrate(ctx context.Context, dsn string, version int64) error {
	return withMigrations(ctx, dsn, ownerTimeouts, func(p *goose.Provider) error {
		_, err := p.DownTo(ctx, version)
		return err
	})
}

// shortTimeouts are short enough for a test to wait for them. With a shorter connect
// timeout, the store would skip a healthy server on a busy machine.
var shortTimeouts = timeouts{
	connect: 2 * time.Second, statement: time.Second, listenIdle: 20 * time.Millisecond, lifetime: time.Second,
	probe: 2 * time.Second, idleTx: 30 * time.Second,
}

// OpenHastyWriter, OpenHastyReader and MigrateHastily use shortTimeouts.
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

// MakeReadOnly makes one connection of the pool read-only, to simulate a server that has
// become read-only.
func (w *Writer) MakeReadOnly(ctx context.Context) error {
	_, err := w.pool.Exec(ctx, `SET default_transaction_read_only = on`)
	return err
}

// Dial connects as the store does.
var Dial = dial

// CheckSettings parses dsn without connecting, and returns the error.
func CheckSettings(dsn string) error {
	_, err := parseDSN(dsn)
	return err
}

// Listen and Compare expose the two mechanisms of Changes, so that each can be tested
// alone.
var (
	Listen  = (*Reader).listen
	Compare = (*Reader).pollSnapshot
)

// OpenWatchfulWriter opens a writer with short timeouts for detecting a silent server or
// coordinator. All other timeouts are longer than any test.
func OpenWatchfulWriter(ctx context.Context, dsn string) (*Writer, error) {
	return openWriter(ctx, dsn, nil, timeouts{
		connect: time.Hour, statement: time.Hour, listenIdle: time.Hour, lifetime: time.Hour, probe: shortTimeouts.probe, idleTx: time.Second,
	})
}

// Transaction runs do in the same way as the writer's own transactions.
func (w *Writer) Transaction(ctx context.Context, do func(pgx.Tx) error) error {
	return w.tx(ctx, "testing", do)
}
