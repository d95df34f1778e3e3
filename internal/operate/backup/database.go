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
	"github.com/reprosign/reprosign/internal/operate/box"
)

// The statements here run on the schema of whichever version wrote the backup, before the
// coordinator migrates it. So they use only what all versions have, and not package store.

const databaseName = "reprosign"

// createDatabase also creates the roles of the first migration, which are in no dump.
const createDatabase = `
CREATE ROLE reprosign_dashboard NOLOGIN;
CREATE ROLE reprosign_coordinator NOLOGIN IN ROLE reprosign_dashboard;
CREATE DATABASE ` + databaseName

// afterLoad has the tasks of open releases sent again, because the bus starts empty.
const afterLoad = `
UPDATE reprosign.releases SET announced_at = NULL WHERE state IN ('building', 'held');
ANALYZE`

// loadDatabase creates the coordinator's cluster from a dump.
func loadDatabase(ctx context.Context, dir string, dump io.Reader) (err error) {
	cluster, err := box.CreateCluster(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	if _, err := cluster.Query(ctx, "postgres", createDatabase); err != nil {
		return err
	}
	if err := cluster.Load(ctx, databaseName, dump); err != nil {
		return err
	}
	_, err = cluster.Query(ctx, databaseName, afterLoad)
	return err
}

// database is the coordinator's. Its zero value is that of a coordinator that has never run.
type database struct{ cluster *box.Cluster }

func openDatabase(ctx context.Context, dir string) (database, error) {
	cluster, err := box.OpenCluster(ctx, dir)
	if errors.Is(err, box.ErrNoCluster) {
		return database{}, nil
	}
	return database{cluster}, err
}

func (d database) close() error {
	if d.cluster == nil {
		return nil
	}
	return d.cluster.Close()
}

func (d database) rows(ctx context.Context, query string) ([]string, error) {
	if d.cluster == nil {
		return nil, nil
	}
	out, err := d.cluster.Query(ctx, databaseName, query)
	if err != nil {
		return nil, fmt.Errorf("reading the database: %w", err)
	}
	return strings.Fields(out), nil
}

// entries returns the size of the log.
func (d database) entries(ctx context.Context) (int64, error) {
	rows, err := d.rows(ctx, `SELECT size FROM reprosign.log_state`)
	if len(rows) == 0 {
		return 0, err
	}
	return strconv.ParseInt(rows[0], 10, 64)
}

// policies returns the stored policies, oldest first.
func (d database) policies(ctx context.Context) ([]*attest.Envelope, error) {
	rows, err := d.rows(ctx, `SELECT encode(envelope, 'hex') FROM reprosign.policies ORDER BY serial`)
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

// unsigned returns the ids of the releases that are decided and not signed.
func (d database) unsigned(ctx context.Context) ([]string, error) {
	return d.rows(ctx, `SELECT encode(id, 'hex') FROM reprosign.releases WHERE state IN ('agreed', 'logged') ORDER BY decided_at`)
}

// logged returns which of these bodies the log has, by their hexadecimal digests.
func (d database) logged(ctx context.Context, bodies []attest.Digest) (map[string]bool, error) {
	list := make([]string, len(bodies))
	for i, body := range bodies {
		list[i] = body.String()
	}
	rows, err := d.rows(ctx, `SELECT body FROM string_to_table('`+strings.Join(list, " ")+`', ' ') AS body
		WHERE EXISTS (SELECT FROM reprosign.log_bodies WHERE digest = decode(body, 'hex'))`)
	found := map[string]bool{}
	for _, row := range rows {
		found[row] = true
	}
	return found, err
}
