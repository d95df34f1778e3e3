//go:build long

package faults_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/storetest"
)

// signAcross lets votes arrive during a fault of the database, which a cluster manager then repairs.
func signAcross(t *testing.T, dsn string, fault, repair func(*testing.T)) {
	t.Helper()
	h := harness.Start(t, harness.Options{DSN: dsn, Coordinators: 2, Witnesses: 2})
	releases, builds := h.SubmitSeveral(t, 3)
	h.VoteAll(t, releases[0], builds[0])
	fault(t)
	for i := 1; i < len(releases); i++ {
		h.VoteAll(t, releases[i], builds[i])
	}
	<-time.After(10 * time.Second) // the time that the manager takes
	repair(t)
	repaired := time.Now()
	h.WantAllSigned(t, releases, builds)
	t.Logf("signed %v after the repair", time.Since(repaired).Round(time.Second))
}

func TestLongSigningGoesOnAtAPromotedStandbyWhileThePrimaryStaysSilent(t *testing.T) {
	t.Parallel()
	pair := storetest.NewPair(t)
	primary, rest, _ := strings.Cut(strings.TrimPrefix(pair.DSN, "host="), ",")
	const socket = ".s.PGSQL.5432"
	dir := prepareDeployment(t).dir // short enough for a socket
	way := newFaultProxy(t, "unix", filepath.Join(dir, socket), dialer("unix", filepath.Join(primary, socket)))
	signAcross(t, "host="+dir+","+rest, way.freeze, pair.Promote)
}

func TestLongSigningGoesOnWhenADeadStandbyIsDropped(t *testing.T) {
	t.Parallel()
	pair := storetest.NewPair(t)
	signAcross(t, pair.DSN, pair.KillStandby, func(t *testing.T) {
		pair.Query(t, `ALTER SYSTEM SET synchronous_standby_names = ''; SELECT pg_reload_conf()`)
	})
}
