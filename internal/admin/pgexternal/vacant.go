package pgexternal

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// CheckVacant returns the server's major version, or the error with which [Admin.TakeOver]
// would refuse the server, which may wrap [ErrOccupied]. It changes nothing. Unlike
// [Admin.Check], it accepts existing roles that have no tables in any database, as are left
// behind when a database is lost.
func (a Admin) CheckVacant(ctx context.Context) (major int, err error) {
	// Passwords{} matches no installation, so Check reports any existing role as
	// ErrOccupied. The checks below decide about that case.
	if err := a.Check(ctx, Passwords{}); err != nil && !errors.Is(err, ErrOccupied) {
		return 0, err
	}
	hasTables, err := a.HasTables(ctx)
	if err != nil {
		return 0, err
	}
	// hasGrants is true if the coordinator's role has privileges in any database, which
	// reveals tables in a database of another name.
	var hasGrants, connected bool
	err = a.loginTo(a.firstDatabase).session(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `
			SELECT current_setting('server_version_num')::int / 10000,
			       EXISTS (SELECT FROM pg_shdepend WHERE dbid <> 0 AND refobjid = to_regrole('reprosign_coordinator')),
			       EXISTS (SELECT FROM pg_stat_activity WHERE usename = $1)`, CoordinatorLogin).Scan(&major, &hasGrants, &connected)
	})
	switch {
	case err != nil:
		return 0, err
	case hasTables || hasGrants:
		return 0, fmt.Errorf("%w, or a copy of this one: it has tables", ErrOccupied)
	case connected: // a new password would not end its session
		return 0, failure.Advise(errors.New("a coordinator is connected to the PostgreSQL server"), "stop all coordinators")
	}
	return major, nil
}

// TakeOver sets the passwords of the logins to p, on a server that passes
// [Admin.CheckVacant]. [Admin.Create] then accepts p, and the passwords of the earlier
// installation no longer work. It changes nothing if the server has none of the roles.
func (a Admin) TakeOver(ctx context.Context, p Passwords) error {
	if _, err := a.CheckVacant(ctx); err != nil {
		return err
	}
	if s, err := a.inspect(ctx); err != nil || len(s.roles) == 0 {
		return err
	}
	return a.loginTo(a.firstDatabase).session(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return claimRoles(ctx, tx.Conn(), p) })
	})
}
