package pgexternal

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/deploy/postgresql"
)

// Create creates the installation's roles, with the passwords p, and an empty database.
// Store p before calling it, because it can be repeated only with the same passwords. It
// never changes the password of an existing role.
func (a Admin) Create(ctx context.Context, p Passwords) error {
	s, err := a.check(ctx, p)
	if err != nil {
		return err
	}
	return a.loginTo(a.firstDatabase).session(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		if len(s.roles) == 0 {
			if err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return createRoles(ctx, tx.Conn(), p) }); err != nil {
				return fmt.Errorf("creating the roles: %w", err)
			}
		}
		// The admin of a managed server may have created the empty database.
		if err := runScript(ctx, conn, postgresql.Database+"ALTER DATABASE "+database+" OWNER TO "+owner+";"); err != nil {
			return fmt.Errorf("creating the database: %w", err)
		}
		return nil
	})
}

func createRoles(ctx context.Context, conn *pgx.Conn, p Passwords) error {
	// This fails if another installation has created the role since the check.
	if _, err := conn.Exec(ctx, "CREATE ROLE "+owner+" NOLOGIN"); err != nil {
		return err
	}
	return claimRoles(ctx, conn, p)
}

// claimRoles creates the missing roles, and sets the passwords of the logins to p. It also
// puts a marker that is derived from p into the comment of the owner role, so that a later
// call recognizes the roles as this installation's.
func claimRoles(ctx context.Context, conn *pgx.Conn, p Passwords) error {
	var script strings.Builder
	script.WriteString(postgresql.Roles)
	// An admin who is no superuser needs the grant to act as the owner.
	fmt.Fprintf(&script, "GRANT %[1]s TO CURRENT_USER; COMMENT ON ROLE %[1]s IS '%[2]s';", owner, p.marker())
	for user, password := range p.byLogin() {
		v, err := scramVerifier(password)
		if err != nil {
			return err
		}
		fmt.Fprintf(&script, "ALTER ROLE %s PASSWORD '%s';", user, v)
	}
	return runScript(ctx, conn, script.String())
}

// These patterns parse the subset of psql's language that our scripts use.
var (
	ignoredLine = regexp.MustCompile(`(?m)^(--|\\set ).*`)
	statement   = regexp.MustCompile(`([^;\\]+)(;|\\gexec)`)
)

// runScript runs a psql script that consists of SQL statements, comments, \set lines, which
// it ignores, and \gexec, which runs each row of a query's result as a statement.
func runScript(ctx context.Context, conn *pgx.Conn, script string) error {
	for _, m := range statement.FindAllStringSubmatch(ignoredLine.ReplaceAllString(script, ""), -1) {
		rows, _ := conn.Query(ctx, m[1], pgx.QueryExecModeExec) // CollectRows returns the error
		generated, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if err != nil {
			return err
		}
		for _, sql := range generated { // only statements with \gexec return rows
			if _, err := conn.Exec(ctx, sql); err != nil {
				return err
			}
		}
	}
	return nil
}
