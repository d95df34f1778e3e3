package store

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
	"github.com/pressly/goose/v3/lock"

	"github.com/reprosign/reprosign/migrations"
)

// versionTable is the table in which goose records the applied migrations.
const versionTable = "schema_version"

// Migrate upgrades the database's schema to the version of this program. dsn must log in as
// the schema's owner, which on a shared cluster is not the coordinator's login. A lock
// serializes concurrent calls. An up-to-date database is not changed.
func Migrate(ctx context.Context, dsn string) error {
	return withMigrations(ctx, dsn, ownerTimeouts, func(p *goose.Provider) error {
		const attempts = 5
		for n := 1; ; n++ {
			_, err := p.Up(ctx)
			if !isInterruptedStep(err) || n == attempts {
				return err
			}
		}
	})
}

// isInterruptedStep reports whether PostgreSQL has stopped a step that may succeed at the next
// attempt. The server cancels a step that deadlocks with a running coordinator. It also ends a
// session that is silent for too long, which happens on an overloaded machine while goose parses
// the files. goose keeps the parsed files, and each step is one transaction, so it is safe to repeat.
func isInterruptedStep(err error) bool {
	return isConflict(err) || errors.Is(err, driver.ErrBadConn)
}

// AdmitReader creates a login that may only read the public views, unless a role of that
// name exists. The login has no password. It is meant for the private database of a
// single-machine installation, whose socket only its owner can use. On a shared cluster,
// the scripts in deploy/postgresql create the login.
func AdmitReader(ctx context.Context, dsn, login string) error {
	const what = "creating the dashboard's login"
	pool, err := openOwner(ctx, dsn, ownerTimeouts)
	if err != nil {
		return err
	}
	defer pool.Close()
	var exists bool
	if err := pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_roles WHERE rolname = $1)`, login).Scan(&exists); err != nil || exists {
		return wrap(what, err)
	}
	_, err = pool.Exec(ctx, `CREATE ROLE `+pgx.Identifier{login}.Sanitize()+` LOGIN IN ROLE `+readerRole)
	return wrap(what, err)
}

// openOwner opens a pool that keeps the full privileges of dsn's login.
func openOwner(ctx context.Context, dsn string, limits timeouts) (*pgxpool.Pool, error) {
	return open(ctx, dsn, settings{
		searchPath: schema, name: "reprosign-migrate", connections: migrateConnections, timeouts: limits,
	})
}

// withMigrations connects as the owner, creates the schema if necessary, and calls run with
// a goose provider for the migrations.
func withMigrations(ctx context.Context, dsn string, limits timeouts, run func(*goose.Provider) error) (err error) {
	pool, err := openOwner(ctx, dsn, limits)
	if err != nil {
		return err
	}
	defer pool.Close()
	// The migration lock belongs to a session, so sessions must not be shared.
	if err := checkSessions(ctx, pool); err != nil {
		return wrap("migrating the database", err)
	}
	db := stdlib.OpenDBFromPool(pool)
	defer func() {
		if closeErr := db.Close(); err == nil {
			err = closeErr
		}
	}()
	// If two replicas create the schema concurrently, the second gets a harmless unique
	// violation.
	_, err = db.ExecContext(ctx, `CREATE SCHEMA IF NOT EXISTS `+schema)
	if err != nil && !isUniqueViolation(err, "pg_namespace_nspname_index") {
		return wrap("migrating the database: creating its schema", err)
	}
	locker, err := lock.NewPostgresSessionLocker()
	if err != nil {
		return fmt.Errorf("migrating the database: %w", err)
	}
	provider, err := goose.NewProvider(goose.DialectPostgres, db, migrations.Files,
		goose.WithSessionLocker(locker), goose.WithTableName(versionTable), goose.WithDisableGlobalRegistry(true))
	if err != nil {
		return fmt.Errorf("migrating the database: %w", err)
	}
	return wrap("migrating the database", run(provider))
}
