package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/migrations"
)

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
	return fmt.Errorf("%w: it is %s, this program needs version %d; as the owner of the schema, run `reprosign-coordinator migrate --owner FILE`", ErrSchemaOld, found, needed)
}
