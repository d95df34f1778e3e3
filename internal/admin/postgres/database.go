package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/base/process"
)

// DSN returns the connection string for a database and user, in the keyword form of libpq and
// pgx. It stays valid after Restart, and for a later cluster in the same directory.
func (p *Postgres) DSN(db, user string) string {
	return fmt.Sprintf("host=%s port=5432 user=%s dbname=%s sslmode=disable",
		quoteValue(p.dir), quoteValue(user), quoteValue(db))
}

// quoteValue writes a value of a connection string.
func quoteValue(value string) string {
	if value != "" && !strings.ContainsAny(value, ` '\`) {
		return value
	}
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value) + "'"
}

// EnsureDatabase creates the database if it does not exist.
func (p *Postgres) EnsureDatabase(ctx context.Context, name string) error {
	_, err := p.psql(ctx, superuser, map[string]string{"name": name}, `
SELECT format('CREATE DATABASE %I', :'name')
 WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'name') \gexec`)
	if err != nil {
		return fmt.Errorf("creating database %s: %w", name, err)
	}
	return nil
}

// Query runs an SQL script in a database as superuser. It returns the rows, one on each line,
// with values separated by "|". It stops at the first error. It is for tests and for the setup
// of a database.
func (p *Postgres) Query(ctx context.Context, db, script string) (string, error) {
	return p.psql(ctx, db, nil, script)
}

// psql runs a script with psql's variables set. They, not string building,
// carry names into SQL: psql quotes them where they are used.
func (p *Postgres) psql(ctx context.Context, db string, vars map[string]string, script string) (string, error) {
	args := []string{"-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-d", p.DSN(db, superuser)}
	for name, value := range vars {
		args = append(args, "-v", name+"="+value)
	}
	stdout, stderr, err := process.Tool{
		Program: p.programs.psql, Args: args, Dir: p.dir,
		Env:     []string{childPath, "LC_ALL=C", "PGCLIENTENCODING=UTF8", "PGTZ=UTC"},
		Streams: process.Streams{Stdin: strings.NewReader(script)},
	}.Output(ctx)
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, stderr)
	}
	return strings.TrimSuffix(stdout, "\n"), nil
}
