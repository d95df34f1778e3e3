//go:build e2e

package cycle_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// replaceDatabase ends all sessions of a database and runs statements on it
// while nobody has one.
func replaceDatabase(t *testing.T, p *postgres.Postgres, statements ...string) {
	t.Helper()
	script := append([]string{
		"ALTER DATABASE house ALLOW_CONNECTIONS false",
		"SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname = 'house'",
	}, statements...)
	for _, statement := range append(script, "ALTER DATABASE house ALLOW_CONNECTIONS true") {
		if _, err := p.Query(t.Context(), "postgres", statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

// The manual's "After a restore", as far as its third step: entries are lost that
// others have seen.
func TestE2EALogWhoseNewestEntriesAreLostIsEndedInPublicAndTheNextOneSigns(t *testing.T) {
	t.Parallel()
	postgres := postgrestest.Postgres(t)
	testkit.Check(t, postgres.EnsureDatabase(t.Context(), "house"))
	dsn := postgres.DSN("house", "postgres")
	testkit.Check(t, harness.Migrate(dsn))
	h := harness.Start(t, harness.Options{Witnesses: 3, DSN: dsn})
	o := newTerminal(t, h)
	signRelease(t, h, "1.0")
	replaceDatabase(t, postgres, "CREATE DATABASE backup TEMPLATE house")
	signRelease(t, h, "2.0")
	harness.Settle(t, dsn) // so that two witnesses have the same last one

	h.StopSigner()
	h.StopCoordinator()
	replaceDatabase(t, postgres, "DROP DATABASE house", "ALTER DATABASE backup RENAME TO house")
	h.StartCoordinator(t)
	third := h.Submit(t, h.Request(t, "3.0", nil))
	h.AwaitState(t, third, bus.StateBuilding)

	next, err := harness.LaterKey(harness.NextOrigin)
	testkit.Check(t, err)
	o.types(t, 0, "log", "end", o.url, "--policy", "policy.json", "--key", next.VerifierKey.String(), "--out", "policy-2.yaml")
	o.types(t, 0, "policy", "sign", "--yes", "policy-2.yaml", "--previous", "policy.json", "--key", "admin-1.pem", "--key", "admin-2.pem", "--out", "policy-2.json")
	change := []string{"log", "switch", o.url, "--policy", "policy.json", "--next", "policy-2.json", "--dir", "ended", "--at-once", "--last", h.WitnessServers[0].URL}
	if _, told := o.types(t, 6, change...); !strings.Contains(told, "not cosigned by enough witnesses: 1 of 2") {
		t.Errorf("with the word of one witness, log switch says: %s", told)
	}
	_, told := o.types(t, 6, append(change, "--last", h.WitnessServers[1].URL, "--last", h.WitnessServers[2].URL)...)
	if !strings.Contains(told, "does not continue the last checkpoint under the old key") {
		t.Errorf("log switch says: %s", told)
	}
	if readme := string(o.read(t, "ended/README")); !strings.Contains(readme, "The next log does not continue the last checkpoint of the log before it") {
		t.Errorf("the record says: %s", readme)
	}

	<-h.Admitted
	if h.Pinned, err = attest.ParseEnvelope([]byte(strings.TrimSpace(string(o.read(t, "policy-2.json"))))); err != nil {
		t.Fatal(err)
	}
	h.Use(t, h.Pinned)
	h.StartSigner(t) // with its promises, and without a copy of the log, as the manual says
	b, bundle := signRelease(t, h, "4.0")
	h.Verify(t, bundle, b)
	o.types(t, 0, "log", "verify", o.url, "--trust", "policy-2.json")
}
