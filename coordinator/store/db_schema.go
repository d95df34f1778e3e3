package store

import (
	"context"
	"crypto/rand"
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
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

// ErrSchemaOld reports a database that its owner has not brought up to date.
var ErrSchemaOld = errors.New("schema of the database is too old")

// CheckSchema checks that a coordinator can use the database: the server responds and is
// writable, connections do not share sessions, and the schema is recent enough. For an old
// schema, the error wraps [ErrSchemaOld] and explains how to upgrade. A newer schema is
// accepted, so that replicas can be upgraded one at a time.
func (w *Writer) CheckSchema(ctx context.Context) error {
	needed, err := migrations.Newest()
	if err != nil {
		return err
	}
	state := "of an unknown version"
	var version int64
	err = checkSessions(ctx, w.pool)
	if err == nil {
		err = w.pool.QueryRow(ctx, `SELECT max(version_id) FROM `+versionTable+` WHERE is_applied`).Scan(&version)
	}
	_, connecting := errors.AsType[*pgconn.ConnectError](err)
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	// Two server errors mean an old schema, not a failure: something is missing, or the
	// role lacks a privilege. A missing role shows as an invalid parameter while
	// connecting, because the session's setup switches to that role.
	if ok && (pgErr.Code == codeUndefinedTable || connecting && pgErr.Code == codeInvalidParameter) {
		state = "empty" // the version table, or even the role, is missing
	} else if ok && !connecting && pgErr.Code == codeDenied {
		// The schema is so old that the role may not read its version.
	} else if err != nil {
		return wrap("reading the version of the database's schema", err)
	} else if version >= needed {
		_, err := w.pool.Exec(ctx, checkWritableSQL)
		return wrap("checking whether the database is writable", err)
	} else {
		state = fmt.Sprintf("at version %d", version)
	}
	return schemaOld(state, needed)
}

// Check checks that the public views can be queried and are recent enough.
func (r *Reader) Check(ctx context.Context) error {
	if err := checkSessions(ctx, r.pool); err != nil {
		return wrap("querying the database", err)
	}
	return r.checkSchema(ctx)
}

// errSharedSession reports a connection pooler in transaction mode.
var errSharedSession = errors.New("connections to the database share a session: there is a pooler in between that pools transactions; " +
	"set pool_mode=session for this login (docs/operate/database.md), or connect to PostgreSQL itself")

// checkSessions returns errSharedSession if a setting made on one connection is visible on
// another. With shared sessions, a connection could run with another connection's role and
// search path, and session locks and notifications would not work.
func checkSessions(ctx context.Context, pool *pgxpool.Pool) error {
	one, err := pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer one.Release()
	other, err := pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer other.Release()
	// Use the simple protocol. With shared sessions, a prepared statement could fail first,
	// with an obscure error.
	token, seen := rand.Text(), ""
	if _, err := one.Exec(ctx, `SELECT set_config('reprosign.session', $1, false)`, pgx.QueryExecModeSimpleProtocol, token); err != nil {
		return err
	}
	err = other.QueryRow(ctx, `SELECT COALESCE(current_setting('reprosign.session', true), '')`, pgx.QueryExecModeSimpleProtocol).Scan(&seen)
	if err == nil && seen == token {
		err = errSharedSession
	}
	return err
}

// checkSchema returns an error that wraps [ErrSchemaOld] if the public views are older than
// this program requires. Newer views are accepted.
func (r *Reader) checkSchema(ctx context.Context) error {
	needed, err := migrations.Newest()
	if err != nil {
		return err
	}
	var version int64
	err = r.pool.QueryRow(ctx, `SELECT version FROM schema_version`).Scan(&version)
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && pgErr.Code == codeUndefinedTable {
		return schemaOld("empty, or too old to report its version", needed)
	}
	if err != nil {
		return wrap("reading the version of the database's schema", err)
	}
	if version < needed {
		return schemaOld(fmt.Sprintf("at version %d", version), needed)
	}
	return nil
}

// schemaOld returns an error that wraps [ErrSchemaOld] and explains how to upgrade. found
// describes the current schema.
func schemaOld(found string, needed int64) error {
	return fmt.Errorf("%w: it is %s, this program needs version %d; run `reprosign upgrade --database FILE`, "+
		"or as the owner of the schema, run `reprosign-coordinator migrate --owner FILE`", ErrSchemaOld, found, needed)
}
