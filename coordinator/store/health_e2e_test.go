//go:build e2e

package store_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EEachServerOfTheDatabaseIsExamined(t *testing.T) {
	t.Parallel()
	pair := storetest.NewPair(t)
	w := openWriter(t, pair.DSN)
	if s := w.Servers(t.Context()); len(s) != 2 || !s[0].Primary || s[0].Unconfirmed || s[1].Primary || !s[1].Works() {
		t.Errorf("while all is well: %+v", s)
	}
	gone := health.OfDatabase(openWriter(t, pair.DSN+" dbname=gone").Servers(t.Context()), "first", time.Now())
	if len(gone) != 1 || gone[0].Role != health.RoleDatabase || !strings.Contains(gone[0].Advice, "restore") {
		t.Errorf("without the database: %+v", gone)
	}
	pair.Query(t, `ALTER SYSTEM SET synchronous_standby_names = 'absent'; SELECT pg_reload_conf()`)
	testkit.Eventually(t, "a primary that waits", func() bool {
		primary := w.Servers(t.Context())[0]
		return primary.Works() && primary.Unconfirmed
	})
	// Or they would use up the server's connections.
	testkit.Eventually(t, "the end of the sessions that waited", func() bool {
		return pair.Query(t, `SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND backend_type = 'client backend'`) == "0"
	})
	pair.CutOff(t)
	pair.FailOver(t)
	if s := w.Servers(t.Context()); s[0].Works() || !s[1].Primary {
		t.Errorf("after the failover: %+v", s)
	}
}
