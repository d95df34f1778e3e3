package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// txTries is the maximum number of attempts at a transaction that conflicts with others.
const txTries = 4

// asOf is the SQL expression for "now" in queries that look for due rows. It is the start
// of the transaction. clock_timestamp() is volatile and cannot bound an index scan, so a
// query with it would read every waiting row. Rows that become due during the transaction
// are found in the next round.
//
// Queries that lock up to a limit of due rows and update them in one statement put the
// locking query in a materialized WITH clause. The planner may re-run a plain subquery for
// every outer row, and each run would lock more rows.
const asOf = `now()`

// tx runs do in a transaction with a synchronous commit. what describes the operation in
// errors. After a serialization failure or deadlock, tx runs do again, up to txTries times
// in all, so do must reset any state from an earlier attempt.
//
// When tx succeeds, the synchronous standbys have everything that do has read, even if do
// has written nothing.
func (w *Writer) tx(ctx context.Context, what string, do func(pgx.Tx) error) error {
	return w.txWithRetries(ctx, what, pgx.TxOptions{BeginQuery: "BEGIN; " + awaitStandby}, do)
}

// txAsync runs do in a transaction with synchronous_commit off, so a database crash can
// lose the commit. Use it only for state that can be recomputed, such as leases and
// evaluations that are not decisions. Any later synchronous commit also flushes this
// commit, so durable state never depends on a lost one. do may run more than once, as in
// [Writer.tx].
func (w *Writer) txAsync(ctx context.Context, what string, do func(pgx.Tx) error) error {
	return w.txWithRetries(ctx, what, pgx.TxOptions{BeginQuery: "BEGIN; SET LOCAL synchronous_commit TO off"}, do)
}

// txWithRetries runs do in a transaction with the options o, and retries after a conflict.
func (w *Writer) txWithRetries(ctx context.Context, what string, o pgx.TxOptions, do func(pgx.Tx) error) error {
	var err error
	for range txTries {
		err = w.txOnce(ctx, o, do)
		if !isConflict(err) {
			break
		}
	}
	w.recordFullDisk(err)
	return wrap(what, err)
}

// txOnce runs do in one transaction, without retries. It returns errNotReplicated if the
// wait for the standby was canceled.
func (w *Writer) txOnce(ctx context.Context, o pgx.TxOptions, do func(pgx.Tx) error) error {
	conn, err := w.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	// The notice handler recordCancelledWait sets the key waitCancelled on the connection.
	connData := conn.Conn().PgConn().CustomData()
	delete(connData, waitCancelled)
	err = pgx.BeginTxFunc(ctx, conn, o, do)
	// Most callers treat ErrExists as success and acknowledge the existing data, so that
	// data must be replicated. The transaction was rolled back, and a rollback does not
	// wait for the standby, so wait here.
	if errors.Is(err, coordinator.ErrExists) {
		if _, err := conn.Exec(ctx, awaitStandby); err != nil {
			return err
		}
	}
	if _, cancelled := connData[waitCancelled]; cancelled {
		return errNotReplicated
	}
	return err
}

// wrap classifies err and prefixes it with what, the operation that failed. It returns nil
// if err is nil.
func wrap(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, classify(err))
}

// notify sends a notification for each topic. PostgreSQL delivers them when the transaction
// commits.
func notify(ctx context.Context, tx pgx.Tx, topics ...coordinator.Topic) error {
	for _, t := range topics {
		if _, err := tx.Exec(ctx, `SELECT pg_notify($1, $2)`, channel, string(t)); err != nil {
			return err
		}
	}
	return nil
}

// exec adds a statement to the batch b. [send] runs it and discards its result.
func exec(b *pgx.Batch, sql string, args ...any) { b.Queue(sql, args...) }

// send runs a batch and returns its first error.
func send(ctx context.Context, tx pgx.Tx, b *pgx.Batch) error { return tx.SendBatch(ctx, b).Close() }

// nullable returns d as a query parameter, which is NULL if d is zero.
func nullable(d attest.Digest) []byte {
	if d.IsZero() {
		return nil
	}
	return d[:]
}

// column converts digests to a bytea[] query parameter.
func column(digests []attest.Digest) [][]byte {
	out := make([][]byte, len(digests))
	for i := range digests {
		out[i] = digests[i][:]
	}
	return out
}

// collect scans rows into a slice. rows and err are the results of a Query call.
func collect[T any](rows pgx.Rows, err error, scan func(pgx.CollectableRow) (T, error)) ([]T, error) {
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, scan)
}

// safeCommit is an SQL expression for a value of synchronous_commit with which a crash
// loses no commit, and neither does a failover to a synchronous standby. The value is on,
// unless the server's default is the stronger remote_apply. set_config with NULL resets the
// setting and returns the default, even after [Writer.txAsync] has changed it.
const safeCommit = `CASE set_config('synchronous_commit', NULL, true) WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END`

// awaitStandby is an SQL statement that makes its transaction's commit synchronous. If the
// server has synchronous standbys, they have after that commit everything that was visible
// on this server before.
//
// A row can be visible without being replicated: this happens if its commit's wait was
// canceled, and after a restart. PostgreSQL waits only for a transaction that has written
// something, so if there are standbys, the statement writes an empty message to the
// write-ahead log, which takes no locks.
const awaitStandby = `
	SELECT set_config('synchronous_commit', ` + safeCommit + `, true),
	       CASE WHEN current_setting('synchronous_standby_names') <> '' THEN pg_logical_emit_message(true, 'reprosign', ''::text) END`

// errNotReplicated reports a commit that succeeded on the primary, but that a failover
// could lose.
var errNotReplicated = fmt.Errorf("%w: the synchronous standby has not confirmed the commit; check pg_stat_replication", coordinator.ErrUnavailable)

// txConfirmed runs do like [Writer.txAsync], for a result that will be signed or reported
// to a client. If do reports that it found a result, txConfirmed waits for the synchronous
// standbys, so that a failover cannot lose that result. The read and the wait share one
// transaction, because a second transaction could reach another server.
func (w *Writer) txConfirmed(ctx context.Context, what string, do func(pgx.Tx) (found bool, err error)) error {
	return w.txAsync(ctx, what, func(tx pgx.Tx) error {
		found, err := do(tx)
		if err == nil && found {
			_, err = tx.Exec(ctx, awaitStandby)
		}
		return err
	})
}

// confirmedRows runs one query in [Writer.txConfirmed], and returns its rows. It waits for
// the standbys if there are any rows.
func confirmedRows[T any](ctx context.Context, w *Writer, what string, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	var all []T
	err := w.txConfirmed(ctx, what, func(tx pgx.Tx) (bool, error) {
		rows, err := tx.Query(ctx, sql, args...)
		all, err = collect(rows, err, scan)
		return len(all) > 0, err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// waitCancelled is the key that [recordCancelledWait] sets in a connection's custom data.
const waitCancelled = "wait for the standby cancelled"

// recordCancelledWait is a notice handler that marks c when a commit has stopped waiting
// for the standby. PostgreSQL then reports success, and a warning is the only sign. The
// warning's text is localized and it has no SQLSTATE of its own, so it is recognized by its
// source file.
func recordCancelledWait(c *pgconn.PgConn, n *pgconn.Notice) {
	if n.SeverityUnlocalized == "WARNING" && n.File == "syncrep.c" {
		c.CustomData()[waitCancelled] = true
	}
}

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

// lease is a worker's temporary claim on a row of a work queue. Each claim increments the
// row's fence column, so a worker with an older fence has lost its lease. The methods lock
// the row. They return [coordinator.ErrFenced] if the fence has changed or the row's work
// is no longer pending.
type lease struct {
	table string
	row   string // SQL condition that selects the row; may use @id and @certificate
	id    attest.Digest
	// certificate is set only for a release, which has one signing job for each
	// certificate.
	certificate string
	fence       int64
}

func releaseLease(j coordinator.Job) lease {
	const row = `release = @id AND certificate = @certificate AND state = 'open'`
	return lease{table: "signing_jobs", row: row, id: j.Release, certificate: j.Certificate, fence: j.Fence}
}

func indexLease(j coordinator.IndexJob) lease {
	return lease{table: "index_progress", row: `request = @id AND state = 'waiting'`, id: j.Request, fence: j.Fence}
}

func approvalLease(j coordinator.ApprovedJob) lease {
	return lease{table: "approval_progress", row: `approval = @id AND state = 'waiting'`, id: j.Envelope.Digest(), fence: j.Fence}
}

// extend prevents other workers from claiming the row before the time until.
func (l lease) extend(ctx context.Context, tx pgx.Tx, until time.Time) error {
	return l.update(ctx, tx, `claimable_at = @until`, pgx.NamedArgs{"until": until})
}

// end releases the lease and makes the row's next step, if any, due now. It increments the
// fence, so that a late call of extend cannot delay that step.
func (l lease) end(ctx context.Context, tx pgx.Tx) error {
	return l.update(ctx, tx, `claimable_at = now(), attempts = 0, fence = fence + 1`, pgx.NamedArgs{})
}

// update applies the SQL assignments in set to the leased row.
func (l lease) update(ctx context.Context, tx pgx.Tx, set string, args pgx.NamedArgs) error {
	args["id"] = l.id[:]
	args["certificate"] = l.certificate
	args["fence"] = l.fence
	tag, err := tx.Exec(ctx, `UPDATE `+l.table+` SET `+set+` WHERE fence = @fence AND `+l.row, args)
	if err == nil && tag.RowsAffected() == 0 {
		return coordinator.ErrFenced
	}
	return err
}

// digest scans a bytea column into an attest.Digest; null becomes zero.
type digest struct{ to *attest.Digest }

// ScanBytes implements pgtype.BytesScanner.
func (d digest) ScanBytes(b []byte) error {
	switch len(b) {
	case 0:
		*d.to = attest.Digest{}
	case len(d.to):
		copy(d.to[:], b)
	default:
		return fmt.Errorf("digest of %d bytes in the database", len(b))
	}
	return nil
}

// timestamp scans a timestamptz column into an attest.Time; null becomes zero.
type timestamp struct{ to *attest.Time }

// Scan implements sql.Scanner.
func (t timestamp) Scan(value any) error {
	switch value := value.(type) {
	case nil:
		*t.to = 0
	case time.Time:
		*t.to = attest.At(value)
	default:
		return fmt.Errorf("time %v in the database", value)
	}
	return nil
}

// parser scans a bytea column by parsing it.
type parser func([]byte) error

// ScanBytes implements pgtype.BytesScanner. The driver reuses b, and a parser may keep its input.
func (p parser) ScanBytes(b []byte) error { return p(bytes.Clone(b)) }

// orNull returns a parser that leaves the destination unchanged if the column is NULL.
// Without orNull, NULL is an error.
func (p parser) orNull() parser {
	return func(b []byte) error {
		if b == nil {
			return nil
		}
		return p(b)
	}
}

// asEnvelope returns a scan target that parses an envelope into *to.
func asEnvelope(to **attest.Envelope) parser {
	return func(b []byte) (err error) {
		*to, err = attest.ParseEnvelope(b)
		return err
	}
}

func asArtifacts(to *attest.Artifacts) parser {
	return func(b []byte) (err error) {
		*to, err = attest.ParseArtifacts(b)
		return err
	}
}

// asPayload returns a scan target that parses an envelope, and stores in *to the statement
// that parse finds in its payload. It does not verify signatures.
func asPayload[T any](to *T, parse func([]byte) (T, error)) parser {
	return func(b []byte) error {
		e, err := attest.ParseEnvelope(b)
		if err == nil {
			*to, err = parse(e.Payload)
		}
		return err
	}
}
