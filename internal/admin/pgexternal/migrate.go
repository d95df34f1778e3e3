package pgexternal

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/base/process"
)

// Migrate creates or upgrades the tables by running the installed reprosign-coordinator,
// which contains the migrations. That program's standard error goes to log.
func (a Admin) Migrate(ctx context.Context, log io.Writer) error {
	program, err := process.Beside("reprosign-coordinator")
	if err != nil {
		return err
	}
	// New tables must have the same owner as the existing schema. In a database that was
	// set up by hand, that can be any role.
	var role string
	err = a.loginTo(database).session(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT COALESCE((SELECT pg_get_userbyid(nspowner) FROM pg_namespace WHERE nspname = 'reprosign'), $1)`, owner).Scan(&role)
	})
	if err != nil {
		return err
	}
	dsn := strings.NewReader(a.dsnActingAs(role) + keyword("password", a.password))
	if err := process.Run(ctx, process.Streams{Stdin: dsn, Stderr: log}, program, "migrate", "--owner", "/dev/stdin"); err != nil {
		return fmt.Errorf("migrating the database: %w", err)
	}
	return nil
}
