package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/reprosign/reprosign/migrations"
)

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
