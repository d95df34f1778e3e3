package pgexternal

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/internal/base/failure"
)

const (
	connectTimeout = 5 * time.Second
	sessionTimeout = time.Minute
)

// SQLSTATE codes.
const (
	codeNotAdmitted   = "28000"
	codeWrongPassword = "28P01"
	codeNoDatabase    = "3D000"
	codeStarting      = "57P03"
)

// login holds the parameters of a connection.
type login struct {
	Address

	ca                       []byte
	database, user, password string
}

func (a Admin) loginTo(db string) login { return login{a.Address, a.CA, db, a.user, a.password} }

// session connects to the server that accepts writes, calls work, and closes the
// connection. It is bounded by sessionTimeout.
func (l login) session(ctx context.Context, work func(context.Context, *pgx.Conn) error) error {
	return l.connect(ctx, requireWritable, work)
}

// checkAllServers logs in to each server separately, so that a misconfigured standby is
// found before a failover. It skips servers that are unreachable or still starting.
func (l login) checkAllServers(ctx context.Context) error {
	for _, s := range l.servers() {
		l.Address = s
		err := l.connect(ctx, "", ping) // without requireWritable, so that a standby is accepted
		if _, down := errors.AsType[net.Error](err); err != nil && !down && codeOf(err) != codeStarting {
			return err
		}
	}
	return nil
}

func ping(ctx context.Context, conn *pgx.Conn) error { return conn.Ping(ctx) }

// connect opens a connection, calls work, and closes the connection. keywords is appended
// to the connection string.
func (l login) connect(ctx context.Context, keywords string, work func(context.Context, *pgx.Conn) error) error {
	config, err := l.config(keywords)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return l.explain(err)
	}
	defer func() { _ = conn.Close(ctx) }() // work has committed or failed by now
	// Like the coordinator, these sessions must not depend on the default of the server or the login.
	if _, err := conn.Exec(ctx, "SET default_transaction_isolation = 'read committed'"); err != nil {
		return err
	}
	err = work(ctx, conn)
	if pgconn.Timeout(err) {
		return failure.Advise(err, "PostgreSQL commits nothing while its synchronous standby is down")
	}
	return err
}

func (l login) config(keywords string) (*pgx.ConnConfig, error) {
	config, err := pgx.ParseConfig(l.dsn(l.database, l.user, "") + keywords)
	if err != nil {
		return nil, err
	}
	config.Password = l.password
	config.ConnectTimeout = connectTimeout
	// Set the CA from memory, because the CA of an invitation is not in a file yet.
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(l.ca)
	for _, server := range append([]*pgconn.FallbackConfig{{TLSConfig: config.TLSConfig}}, config.Fallbacks...) {
		if server.TLSConfig != nil {
			server.TLSConfig.RootCAs = roots
		}
	}
	return config, nil
}

// explain adds advice to the error of a connection.
func (l login) explain(err error) error {
	if failed, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		err = failed.Unwrap()
	}
	err = fmt.Errorf("connecting to PostgreSQL: %w", err)
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return failure.Advise(err, "sslrootcert must have the authority that issued the certificates of all servers")
	}
	switch codeOf(err) {
	case codeWrongPassword:
		return failure.Advise(err, "check user and password")
	case codeNotAdmitted:
		return failure.Advise(err, "pg_hba.conf of each server must admit this user from this machine; see docs/operate/database.md")
	case codeNoDatabase:
		return failure.Advise(err, "check host and dbname")
	}
	return failure.Advise(err, "check that %s is right, and that one server there accepts writes", l.Host)
}

// codeOf returns the SQLSTATE code of err, or "" if it has none.
func codeOf(err error) string {
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refused.Code
	}
	return ""
}

// CheckLogins returns an error unless the coordinator's and the dashboard's logins can
// connect from this machine with the passwords p. ca is the CA certificate in PEM.
func (a Address) CheckLogins(ctx context.Context, ca []byte, p Passwords) error {
	if err := a.Check(); err != nil {
		return err
	}
	for user, password := range p.byLogin() {
		if err := (login{a, ca, database, user, password}).session(ctx, ping); err != nil {
			return err
		}
	}
	return nil
}
