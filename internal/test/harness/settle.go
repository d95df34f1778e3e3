package harness

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// backlogQuery describes the work that [Settle] waits for, and yields "" if there is none.
// It is a single statement, so it cannot miss work that moves from one queue to the next.
const backlogQuery = `SELECT concat_ws(', ',
	(SELECT 'entries wait for the log' FROM reprosign.log_pending LIMIT 1),
	(SELECT 'no checkpoint covers the newest entries'
	  WHERE NOT EXISTS (SELECT FROM reprosign.log_checkpoints JOIN reprosign.log_state USING (size))),
	(SELECT 'releases wait for the list of packages'
	   FROM reprosign.uncatalogued JOIN reprosign.embargoes e USING (release) WHERE e.over LIMIT 1),
	(SELECT 'releases wait to be counted' FROM reprosign.unranked LIMIT 1),
	(SELECT 'packages wait to be rated' FROM reprosign.unrated LIMIT 1))`

// Settle waits until, in the installation with the database dsn, a checkpoint covers every
// log entry and the dashboard's lists of packages are up to date. Commands return before
// that, so call Settle before checking the log or a page. It does not wait for votes or
// signatures.
func Settle(t *testing.T, dsn string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	testkit.Check(t, err)
	defer func() { testkit.Check(t, conn.Close(t.Context())) }()
	testkit.Await(t, "the installation to settle", func() error {
		var waiting string
		testkit.Check(t, conn.QueryRow(t.Context(), backlogQuery).Scan(&waiting))
		if waiting != "" {
			return errors.New(waiting)
		}
		return nil
	})
}

// WantLogged calls [Settle], and fails the test unless statement is in the published log.
func (h *Installation) WantLogged(t *testing.T, statement attest.Digest) {
	t.Helper()
	Settle(t, h.DSN)
	if _, err := h.Reader.Body(t.Context(), statement); err != nil {
		t.Fatalf("statement %s is not in the log: %v", statement.Short(), err)
	}
}
