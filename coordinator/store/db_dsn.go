package store

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// errInvalidDSN reports an invalid connection string. The message quotes no part of the
// string, because in a string that does not parse, any part could be the password.
var errInvalidDSN = errors.New("the connection string of the database is invalid; it must have the form `host=HOST dbname=NAME user=USER …` " +
	"or `postgres://USER@HOST/NAME?…`, and is not shown here, as it may hold a password")

// dsnMistakes maps fragments of pgx's parse errors to advice. pgx's errors themselves are
// not shown, because they can quote the connection string.
var dsnMistakes = []struct{ fragment, advice string }{
	{": failed to parse as URL", "write special characters of names and passwords as %XX"},
	{": failed to parse as keyword/value", "put values with spaces, and empty ones, into single quotes"},
	{": could not match", "specify a single port, or one port for each host"},
	{": invalid port", "a port is a number from 1 to 65535"},
	{": failed to configure TLS", "check sslmode, and the files of sslrootcert, sslcert and sslkey"},
	{": failed to read service", "check service and servicefile"},
	{": unknown target_session_attrs", "target_session_attrs is any, read-write, read-only, primary, standby or prefer-standby"},
}

// parseDSN parses a connection string. Its errors wrap errInvalidDSN and do not quote dsn.
func parseDSN(dsn string) (*pgxpool.Config, error) {
	if rest, ok := strings.CutPrefix(strings.Replace(dsn, "postgresql://", "postgres://", 1), "postgres://"); ok {
		// If a password contains an unescaped @ or /, the rest of it would be parsed as a
		// host or database name, and leak through a DNS query or to the server.
		rest, _, _ = strings.Cut(rest, "?")
		if i := strings.IndexAny(rest, "@/"); i >= 0 && strings.Contains(rest[i+1:], "@") {
			return nil, fmt.Errorf("%w: write @ and / in names and passwords as %%40 and %%2F", errInvalidDSN)
		}
	}
	config, err := pgxpool.ParseConfig(dsn)
	if err == nil {
		return config, nil
	}
	message := err.Error()
	for _, m := range dsnMistakes {
		if strings.Contains(message, m.fragment) {
			return nil, fmt.Errorf("%w: %s", errInvalidDSN, m.advice)
		}
	}
	return nil, errInvalidDSN
}

// sessionError reports that a connection was established, but setting up its session
// failed.
type sessionError struct{ error }

func (e *sessionError) Unwrap() error { return e.error }

// connectError is a [pgconn.ConnectError] whose message omits the user and database names.
// If the connection string is malformed, these names may contain the password.
type connectError struct{ *pgconn.ConnectError }

func (e connectError) Unwrap() error { return e.ConnectError }

// Error describes the failure at each address. It replaces a server's own message with an
// explanation of its SQLSTATE code.
func (e connectError) Error() string {
	if session, ok := errors.AsType[*sessionError](e.ConnectError); ok {
		return "setting up the session: " + session.Error()
	}
	errs := []error{e.ConnectError.Unwrap()}
	if joined, ok := errs[0].(interface{ Unwrap() []error }); ok {
		errs = joined.Unwrap()
	}
	messages := make([]string, len(errs))
	for i, err := range errs {
		messages[i] = err.Error()
		if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
			address, _, _ := strings.Cut(messages[i], ": ")
			messages[i] = address + ": " + describeRefusal(refused.Code)
		}
	}
	return "connecting: " + strings.Join(messages, "; ")
}

// describeRefusal explains the SQLSTATE code with which a server has rejected a connection.
func describeRefusal(code string) string {
	why, ok := map[string]string{
		"28P01":               "the password is wrong or missing",
		"28000":               "pg_hba.conf does not allow the login from this host, or there is no such login",
		codeNoDatabase:        "there is no database of that name",
		codeDenied:            "the login may not connect to the database",
		codeUndefinedObject:   "the connection string has a setting that the server does not know",
		"53300":               "too many connections",
		"57P03":               "it is starting or stopping",
		codeProtocolViolation: "it rejects this connection; with a pooler: no such database or login, or a setting in the connection string that it does not pass on",
	}[code]
	if !ok {
		why = "connection rejected; see the server's log"
	}
	return fmt.Sprintf("%s (SQLSTATE %s)", why, code)
}
