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

// CheckSchema reports whether a coordinator can work with the database: that it
// answers and can be written to, and by ErrSchemaOld that its schema is older than
// this program needs, and what to do. One that is newer is no error: replicas
// are replaced one after another.
func (w *Writer) CheckSchema(ctx context.Context) error {
	needed, err := migrations.Newest()
	if err != nil {
		return err
	}
	found := "of an unknown version"
	var version int64
	err = checkSessions(ctx, w.pool)
	if err == nil {
		err = w.pool.QueryRow(ctx, `SELECT max(version_id) FROM `+versionTable+` WHERE is_applied`).Scan(&version)
	}
	_, connecting := errors.AsType[*pgconn.ConnectError](err)
	refused, ok := errors.AsType[*pgconn.PgError](err)
	if ok && (refused.Code == codeUndefinedTable || connecting && refused.Code == codeInvalidParameter) {
		found = "empty" // or even its roles are missing
	} else if ok && !connecting && refused.Code == codeDenied {
		// Made before there was a grant to read its version.
	} else if err != nil {
		return wrap("reading the version of the database's schema", err)
	} else if version >= needed {
		_, err := w.pool.Exec(ctx, checkWritableSQL)
		return wrap("checking whether the database is writable", err)
	} else {
		found = fmt.Sprintf("at version %d", version)
	}
	return schemaOld(found, needed)
}

// Check reports whether the database answers through the public views, and
// whether these are new enough.
func (r *Reader) Check(ctx context.Context) error {
	if err := checkSessions(ctx, r.pool); err != nil {
		return wrap("querying the database", err)
	}
	return r.checkSchema(ctx)
}

// errSharedSession reports a pooler that gives every transaction another session.
var errSharedSession = errors.New("connections to the database share a session: there is a pooler in between that pools transactions; " +
	"set pool_mode=session for this login (docs/operate/database.md), or connect to PostgreSQL itself")

// checkSessions reports whether connections have a session each. Else one works with
// the rights and in the schema of another, locks nothing and hears no notification.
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
	// Not prepared: where sessions are shared that may fail first, without saying why.
	token, found := rand.Text(), ""
	if _, err := one.Exec(ctx, `SELECT set_config('reprosign.session', $1, false)`, pgx.QueryExecModeSimpleProtocol, token); err != nil {
		return err
	}
	err = other.QueryRow(ctx, `SELECT COALESCE(current_setting('reprosign.session', true), '')`, pgx.QueryExecModeSimpleProtocol).Scan(&found)
	if err == nil && found == token {
		err = errSharedSession
	}
	return err
}

// checkSchema reports by ErrSchemaOld that the public views are older than this
// program needs, and what to do. Newer ones are no error.
func (r *Reader) checkSchema(ctx context.Context) error {
	needed, err := migrations.Newest()
	if err != nil {
		return err
	}
	var version int64
	err = r.pool.QueryRow(ctx, `SELECT version FROM schema_version`).Scan(&version)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && refused.Code == codeUndefinedTable {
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

func schemaOld(found string, needed int64) error {
	return fmt.Errorf("%w: it is %s, this program needs version %d; run `reprosign upgrade --database FILE`, "+
		"or as the owner of the schema, run `reprosign-coordinator migrate --owner FILE`", ErrSchemaOld, found, needed)
}
