package backup

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/setup"
)

// The SQL statements in this file run on the schema of whichever version wrote the backup,
// before the coordinator migrates it. So they use only tables and columns that all versions
// have, and not package store.

const databaseName = "reprosign"

// createDatabase creates the empty database, and the roles of the first migration, which a
// dump does not contain.
const createDatabase = `
CREATE ROLE reprosign_dashboard NOLOGIN;
CREATE ROLE reprosign_coordinator NOLOGIN IN ROLE reprosign_dashboard;
CREATE DATABASE ` + databaseName

// afterLoad runs after a dump is loaded. It marks the tasks of releases that still accept
// votes for sending again, because the bus no longer has them.
const afterLoad = `
UPDATE reprosign.releases SET announced_at = NULL WHERE state IN ('building', 'held');
ANALYZE`

// database is the coordinator's database. It is either private, which means that the
// coordinator runs PostgreSQL itself, or on a separate server. The zero value stands for a
// machine without a coordinator, or with a private database that was never created.
type database struct {
	// run runs a PostgreSQL client program that is connected to this database.
	run     func(ctx context.Context, in io.Reader, out io.Writer, program string, args ...string) error
	cluster *postgres.Cluster // nil unless it is private
}

func privateDatabase(cluster *postgres.Cluster, name string) database {
	return database{cluster: cluster, run: func(ctx context.Context, in io.Reader, out io.Writer, program string, args ...string) error {
		return cluster.Run(ctx, name, in, out, program, args...)
	}}
}

func separateDatabase(client pgexternal.Client) database {
	return database{run: func(ctx context.Context, in io.Reader, out io.Writer, program string, args ...string) error {
		path, err := postgres.ClientProgram(ctx, program)
		if err != nil {
			return err
		}
		return client.Run(ctx, in, out, path, args...)
	}}
}

// openDatabase opens the installation's database, and starts a private one if necessary. It
// returns the zero value if there is none.
func openDatabase(ctx context.Context, in setup.Existing) (database, error) {
	if !in.RunsCoordinator() {
		return database{}, nil
	}
	if !in.PrivateDatabase() {
		client, err := pgexternal.NewClient(in.DSN())
		if err != nil {
			return database{}, fmt.Errorf("setting database.dsn: %w", err)
		}
		return separateDatabase(client), nil
	}
	cluster, err := postgres.OpenCluster(ctx, in.Data.Database())
	if errors.Is(err, postgres.ErrNoCluster) {
		return database{}, nil
	}
	return privateDatabase(cluster, databaseName), err
}

// loadPrivate creates the coordinator's cluster from a dump.
func loadPrivate(ctx context.Context, dir string, dump io.Reader) (err error) {
	cluster, err := postgres.CreateCluster(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	if _, err := privateDatabase(cluster, "postgres").query(ctx, createDatabase); err != nil {
		return err
	}
	db := privateDatabase(cluster, databaseName)
	if err := db.load(ctx, dump); err != nil {
		return err
	}
	_, err = db.query(ctx, afterLoad)
	return err
}

// isMissing reports whether d is the zero value.
func (d database) isMissing() bool { return d.run == nil }

func (d database) close() error {
	if d.cluster == nil {
		return nil
	}
	return d.cluster.Close()
}

// dump writes a consistent snapshot to w, while others may use the database. It omits the
// artifacts that await delivery to publishers: they can be built again, and would add
// gigabytes to every backup. It dumps only reprosign's schemas, since a separate server may
// have others.
func (d database) dump(ctx context.Context, w io.Writer) error {
	return d.run(ctx, nil, w, "pg_dump", "--format=custom", "--schema=reprosign", "--schema=public_face", "--exclude-table-data=reprosign.delivery_*")
}

// load fills an empty database, completely or not at all. The roles that the dump names must exist.
func (d database) load(ctx context.Context, dump io.Reader) error {
	return d.run(ctx, dump, nil, "pg_restore", "--single-transaction", "--no-owner", "--no-tablespaces")
}

// query runs query with psql and returns one string per row. It returns no rows if d is the
// zero value.
func (d database) query(ctx context.Context, query string) ([]string, error) {
	if d.isMissing() {
		return nil, nil
	}
	var out strings.Builder
	if err := d.run(ctx, strings.NewReader(query), &out, "psql", "-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1"); err != nil {
		return nil, fmt.Errorf("reading the database: %w", err)
	}
	isLineEnd := func(r rune) bool { return r == '\n' }
	return strings.FieldsFunc(out.String(), isLineEnd), nil
}

// queryNumber returns the number in the first row of query's result, or 0 if there is no
// row.
func (d database) queryNumber(ctx context.Context, query string) (int64, error) {
	rows, err := d.query(ctx, query)
	if len(rows) == 0 {
		return 0, err
	}
	return strconv.ParseInt(rows[0], 10, 64)
}

// major returns the major version of the server.
func (d database) major(ctx context.Context) (int, error) {
	n, err := d.queryNumber(ctx, `SELECT current_setting('server_version_num')::int / 10000`)
	return int(n), err
}

// entries returns the size of the log.
func (d database) entries(ctx context.Context) (int64, error) {
	return d.queryNumber(ctx, `SELECT size FROM reprosign.log_state`)
}

// coordinators returns the addresses from which coordinators are connected.
func (d database) coordinators(ctx context.Context) ([]string, error) {
	return d.query(ctx, `SELECT DISTINCT COALESCE(host(client_addr), 'unknown') FROM pg_stat_activity
		WHERE datname = current_database() AND application_name LIKE 'reprosign-coordinator%'`)
}

// policies returns the stored policies, oldest first.
func (d database) policies(ctx context.Context) ([]*attest.Envelope, error) {
	rows, err := d.query(ctx, `SELECT encode(envelope, 'hex') FROM reprosign.policies ORDER BY serial`)
	if err != nil {
		return nil, err
	}
	policies := make([]*attest.Envelope, len(rows))
	for i, row := range rows {
		data, err := hex.DecodeString(row)
		if err == nil {
			policies[i], err = attest.ParseEnvelope(data)
		}
		if err != nil {
			return nil, fmt.Errorf("reading a stored policy: %w", err)
		}
	}
	return policies, nil
}

// unsignedReleases returns the releases that are agreed or logged but not yet signed, each
// as "ID SOURCE VERSION ARCHITECTURE".
func (d database) unsignedReleases(ctx context.Context) ([]string, error) {
	return d.query(ctx, `SELECT concat_ws(' ', encode(r.id, 'hex'), q.source, q.version, q.architecture)
		FROM reprosign.releases r JOIN reprosign.openings o ON o.id = r.id JOIN reprosign.requests q ON q.digest = o.request
		WHERE r.state IN ('agreed', 'logged') ORDER BY r.decided_at`)
}

// loggedBodies returns, in hexadecimal, those digests in bodies for which the log stores an
// envelope.
func (d database) loggedBodies(ctx context.Context, bodies []attest.Digest) (map[string]bool, error) {
	list := make([]string, len(bodies))
	for i, body := range bodies {
		list[i] = body.String()
	}
	rows, err := d.query(ctx, `SELECT body FROM string_to_table('`+strings.Join(list, " ")+`', ' ') AS body
		WHERE EXISTS (SELECT FROM reprosign.log_bodies WHERE digest = decode(body, 'hex'))`)
	found := map[string]bool{}
	for _, row := range rows {
		found[row] = true
	}
	return found, err
}
