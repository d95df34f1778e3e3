package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/coordinator"
)

// SQLSTATE codes that the store acts on.
const (
	codeUniqueViolation  = "23505"
	codeSerialization    = "40001"
	codeDeadlock         = "40P01"
	codeReadOnly         = "25006" // connected to a standby: a failover is under way
	codeIdleTransaction  = "25P03" // this process was frozen or stalled
	codeDiskFull         = "53100"
	codeLockNotAvailable = "55P03"
	codeQueryCanceled    = "57014" // by statement_timeout

	// Codes for a rejected connection or a missing schema.
	codeUndefinedTable    = "42P01"
	codeNoDatabase        = "3D000"
	codeUndefinedObject   = "42704"
	codeInvalidParameter  = "22023"
	codeDenied            = "42501"
	codeProtocolViolation = "08P01"

	// Prefixes that match a group of codes.
	classConnection = "08"
	classResources  = "53"  // out of connections, memory or disk
	classOperator   = "57P" // shutdown, crash, start-up, dropped database
)

// classify wraps a driver error in [coordinator.ErrUnavailable] or
// [coordinator.ErrNotFound], if either applies. It also turns a failure to connect into a
// [connectError], which hides the user and database names. It returns a context
// cancellation unchanged.
func classify(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	if failed, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		err = connectError{failed}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: timeout: %w", coordinator.ErrUnavailable, err)
	}
	if errors.Is(err, pgx.ErrNoRows) {
		return fmt.Errorf("%w: %w", coordinator.ErrNotFound, err)
	}
	if isUnavailable(err) {
		return fmt.Errorf("%w: %w", coordinator.ErrUnavailable, err)
	}
	return err
}

// isUnavailable reports whether err is transient, so that a retry may succeed: a failure of
// the connection or the server, a conflict between transactions, or a statement or lock
// timeout.
func isUnavailable(err error) bool {
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		switch refused.Code {
		case codeSerialization, codeDeadlock, codeReadOnly, codeIdleTransaction, codeLockNotAvailable, codeQueryCanceled:
			return true
		}
		return strings.HasPrefix(refused.Code, classConnection) ||
			strings.HasPrefix(refused.Code, classResources) ||
			strings.HasPrefix(refused.Code, classOperator)
	}
	if _, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		return true
	}
	if _, ok := errors.AsType[net.Error](err); ok {
		return true
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) || pgconn.SafeToRetry(err)
}

// isConflict reports whether err is a serialization failure or a deadlock, after which the
// transaction can be retried at once.
func isConflict(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (refused.Code == codeSerialization || refused.Code == codeDeadlock)
}

// isUniqueViolation reports whether err is a violation of the named unique constraint.
func isUniqueViolation(err error, constraint string) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refused.Code == codeUniqueViolation && refused.ConstraintName == constraint
}

// fenced converts [pgx.ErrNoRows] from a query for a leased row into
// [coordinator.ErrFenced], which means that the worker has lost its lease.
func fenced(err error) error {
	if errors.Is(err, pgx.ErrNoRows) {
		return coordinator.ErrFenced
	}
	return err
}
