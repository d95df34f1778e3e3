package pgexternal

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// oldestMajor is the oldest version of PostgreSQL on which the migrations run.
const oldestMajor = 15

// ErrOccupied means that a server has roles or tables that this installation did not
// create.
var ErrOccupied = errors.New("the PostgreSQL server holds another installation")

// serverState describes a server as [Admin.inspect] finds it.
type serverState struct {
	major     int
	mayCreate bool     // the admin may create roles and databases
	roles     []string // the installation's roles that already exist
	marker    string   // the comment on the owner role, which identifies the installation
	usable    bool     // the database is absent, or belongs to the admin and is in UTF8
}

func (a Admin) inspect(ctx context.Context) (s serverState, err error) {
	// The last two roles hold the privileges of the two logins.
	roles := []string{owner, CoordinatorLogin, DashboardLogin, "reprosign_coordinator", "reprosign_dashboard"}
	err = a.loginTo(a.firstDatabase).session(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `
			SELECT current_setting('server_version_num')::int / 10000, r.rolsuper OR r.rolcreaterole AND r.rolcreatedb,
			       ARRAY(SELECT rolname::text FROM pg_roles WHERE rolname = ANY ($1) ORDER BY 1),
			       COALESCE(shobj_description(to_regrole($2), 'pg_authid'), ''),
			       COALESCE(pg_has_role(d.datdba, 'USAGE') AND pg_encoding_to_char(d.encoding) = 'UTF8', true)
			  FROM pg_roles r LEFT JOIN pg_database d ON d.datname = $3
			 WHERE r.rolname = current_user`, roles, owner, database).Scan(&s.major, &s.mayCreate, &s.roles, &s.marker, &s.usable)
	})
	return s, err
}

// Check returns the error with which [Admin.Create] would refuse the server, which may wrap
// [ErrOccupied]. It also tests the admin's login on each reachable host. It changes
// nothing.
func (a Admin) Check(ctx context.Context, p Passwords) error {
	if err := a.loginTo(a.firstDatabase).checkAllServers(ctx); err != nil {
		return err
	}
	_, err := a.check(ctx, p)
	return err
}

// check returns the server's state, and an error if [Admin.Create] must not use the server.
func (a Admin) check(ctx context.Context, p Passwords) (serverState, error) {
	s, err := a.inspect(ctx)
	switch {
	case err != nil:
		return s, err
	case s.major < oldestMajor:
		return s, fmt.Errorf("the server runs PostgreSQL %d; reprosign requires %d or newer", s.major, oldestMajor)
	case !s.mayCreate:
		return s, failure.Advise(fmt.Errorf("user %s may not create roles and databases", a.user), "name a superuser, or a user with CREATEROLE and CREATEDB")
	// An earlier call with the same passwords has created the roles.
	case s.marker == p.marker():
		return s, nil
	case len(s.roles) > 0:
		return s, failure.Advise(fmt.Errorf("%w: it has the roles %s", ErrOccupied, strings.Join(s.roles, ", ")),
			"use another server; to add a coordinator to that installation, use reprosign invite coordinator; if nobody needs it any more, drop its database and these roles")
	case !s.usable:
		return s, failure.Advise(fmt.Errorf("the server has a database %s that does not belong to %s, or whose encoding is not UTF8", database, a.user), "rename it, or use another server")
	}
	hasTables, err := a.HasTables(ctx)
	if hasTables {
		err = failure.Advise(fmt.Errorf("%w: its database %s has tables", ErrOccupied, database), "rename that database, or use another server")
	}
	return s, err
}

// HasTables reports whether the database exists and has any table.
func (a Admin) HasTables(ctx context.Context) (found bool, err error) {
	err = a.loginTo(database).session(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_stat_user_tables)`).Scan(&found)
	})
	if codeOf(err) == codeNoDatabase {
		return false, nil
	}
	return found, err
}

// Risks lists the server settings that can lose commits. Unlike synchronous_commit, a
// coordinator cannot override them.
type Risks struct {
	NoFsync   bool // a crash of the machine can lose commits
	NoStandby bool // a failover can lose commits, because no standby is synchronous
}

// Risks reads the risky settings from the server that accepts writes.
func (a Admin) Risks(ctx context.Context) (r Risks, err error) {
	err = a.loginTo(a.firstDatabase).session(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT current_setting('fsync') = 'off', current_setting('synchronous_standby_names') = ''`).Scan(&r.NoFsync, &r.NoStandby)
	})
	return r, err
}
