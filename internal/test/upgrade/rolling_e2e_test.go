//go:build e2e

package upgrade_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/natsserver"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// This is the order of docs/operate/upgrade.md.
func TestE2EAnInstallationIsUpgradedOneProcessAfterTheOther(t *testing.T) {
	t.Parallel()
	upgradeInOrder(t, "reprosign-signer", "reprosign-rebuilder@alpha", "reprosign-rebuilder@beta", "reprosign-rebuilder@gamma",
		"reprosign-migrate", "reprosign-coordinator@1", "reprosign-coordinator@2", "reprosign-dashboard", "reprosign")
}

// upgradeInOrder starts the supported version, and replaces the programs of these units.
func upgradeInOrder(t *testing.T, order ...string) {
	t.Helper()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	then := supported.lastRecorded(t)
	r := startReleased(t, then, buildSupported(t), today)
	r.renew(t, then, attest.IndexAll)
	r.upgrade(t, then, order)
}

// lastRecorded returns the recording of the first installation that belongs to this version: its
// own, or else the newest.
func (r released) lastRecorded(t *testing.T) released {
	t.Helper()
	recorded := allWith(t, releasesFile)
	if i := slices.IndexFunc(recorded, func(then released) bool { return then.dir == r.dir }); i >= 0 {
		return recorded[i]
	}
	return recorded[len(recorded)-1]
}

// rolling is the installation of a released version on several machines: with a
// database and a bus of their own, and two coordinators. Each process runs the
// program of then until it is replaced.
type rolling struct {
	*upgraded

	today    string // directory of today's programs
	postgres *postgres.Postgres
	units    map[string]*harness.Unit
	ready    map[string]string // where each says whether it is ready
}

// startReleased starts a released version, whose programs are in the directory before.
func startReleased(t *testing.T, then released, before, today string) *rolling {
	t.Helper()
	r := &rolling{upgraded: layOut(t, then), today: today, postgres: postgrestest.Postgres(t), units: map[string]*harness.Unit{}, ready: map[string]string{}}
	testkit.Check(t, os.Mkdir(r.path("bin"), 0o755))
	r.install(t, filepath.Join(before, "reprosign"), "reprosign")
	r.install(t, filepath.Join(before, "reprosign-signer"), "reprosign-signer")
	r.startServers(t, then)
	// An earlier version may have recorded the database.
	r.install(t, filepath.Join(before, "reprosign-coordinator"), "reprosign-migrate")
	r.runProgram(t, "reprosign-migrate", "migrate", "--owner", "owner.dsn")
	board := postgrestest.Address(t)
	r.url = "http://" + board
	for name, args := range map[string][]string{
		"reprosign-coordinator@1":   {"--config", r.path("coordinator/config.toml"), "--listen"},
		"reprosign-coordinator@2":   {"--config", r.path("coordinator/config.toml"), "--listen"},
		"reprosign-signer":          {"--config", r.path("signer/config.toml"), "--listen"},
		"reprosign-rebuilder@alpha": {"--config", r.path("alpha/config.toml"), "--listen"},
		"reprosign-rebuilder@beta":  {"--config", r.path("beta/config.toml"), "--listen"},
		"reprosign-rebuilder@gamma": {"--config", r.path("gamma/config.toml"), "--listen"},
		"reprosign-dashboard":       {"--listen", board, "--database-dsn-file", r.path("dashboard.dsn"), "--metrics"},
	} {
		r.install(t, filepath.Join(before, programOf(name)), name)
		r.ready[name] = postgrestest.Address(t)
		r.units[name] = harness.StartUnit(t, r.dir, name, name, append(args, r.ready[name])...)
	}
	r.signer = r.units["reprosign-signer"]
	return r
}

// startServers starts what is no program of ours, or stands for such: database, bus and HSM.
func (r *rolling) startServers(t *testing.T, then released) {
	t.Helper()
	r.secret(t, "owner.dsn", harness.RestoreDatabase(t, then.dir, r.postgres))
	roles, err := os.ReadFile(testkit.Path("deploy/postgresql/roles.sql"))
	testkit.Check(t, err)
	if _, err := r.postgres.Query(t.Context(), harness.ReleasedDatabase, string(roles)); err != nil {
		t.Fatal(err)
	}
	r.secret(t, "dashboard.dsn", r.postgres.DSN(harness.ReleasedDatabase, "reprosign_dashboard_login"))

	nats, err := natsserver.Start(t.Context(), r.reprosign(t, "nats-config", "policy-2.json"),
		natsserver.Options{Dir: r.path("state/coordinator/nats"), Listen: r.mapAddress(thenBus)})
	testkit.Check(t, err)
	t.Cleanup(nats.Shutdown)
	// Then the coordinator ran both itself.
	settings := strings.Replace(string(r.read(t, "coordinator/config.toml")), `listen = "`+r.mapAddress(thenBus), `url = "nats://`+r.mapAddress(thenBus), 1)
	r.write(t, "coordinator/config.toml", fmt.Appendf(nil, "%s[database]\ndsn = %q\n", settings, r.postgres.DSN(harness.ReleasedDatabase, "reprosign_coordinator_login")))

	r.install(t, filepath.Join(r.today, "reprosign-softhsm"), "reprosign-softhsm")
	harness.StartUnit(t, r.dir, "softhsm", "reprosign-softhsm", "--state", r.path("hsm/state"), "--listen", r.mapAddress(thenHSM))
}

func (r *rolling) secret(t *testing.T, name, text string) {
	t.Helper()
	testkit.Check(t, os.WriteFile(r.path(name), []byte(text), 0o600))
}

// programOf returns the program that a unit runs.
func programOf(name string) string {
	program, _, _ := strings.Cut(name, "@")
	if program == "reprosign-migrate" {
		return "reprosign-coordinator"
	}
	return program
}

// install puts a program where a unit runs it from.
func (r *rolling) install(t *testing.T, program, name string) {
	t.Helper()
	link := r.path("bin/" + name)
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	testkit.Check(t, os.Symlink(program, link))
}

// upgrade replaces one program after the other. Before each a release is
// submitted, and signed afterwards. Then the repositories get their next indexes.
func (r *rolling) upgrade(t *testing.T, then released, order []string) {
	t.Helper()
	stored := rows(t, r.postgres, signedTables)
	starts := map[string]int{}
	for name, u := range r.units {
		r.awaitReady(t, name)
		starts[name] = u.Started()
	}
	r.publish(t, "--remove", "driver 1.0-1") // its exemption has ended
	var all []next
	for _, name := range order {
		n := r.submitNext(t, len(all)+1)
		r.replace(t, name)
		r.wantSigned(t, n)
		r.publish(t, [][]string{{"spare 1.0-1"}, {"--remove", "spare 1.0-1"}}[len(all)%2]...)
		r.wantNoAlarm(t)
		all = append(all, n)
	}
	r.wantRecordGoesOn(t)
	r.wantFound(t, then, all...)
	wantKept(t, stored, rows(t, r.postgres, signedTables))
	for name, u := range r.units {
		if n := u.Started() - starts[name]; n != 1 {
			t.Errorf("%s was started %d times, want once, with its new program", name, n)
		}
	}
}

// replace installs today's program of a unit and restarts that, as systemctl
// does it: until it is ready.
func (r *rolling) replace(t *testing.T, name string) {
	t.Helper()
	r.install(t, filepath.Join(r.today, programOf(name)), name)
	if name == "reprosign-migrate" {
		r.runProgram(t, name, "migrate", "--owner", "owner.dsn")
	}
	u := r.units[name]
	if u == nil {
		return // it does not run all the time
	}
	u.Restart(t)
	r.awaitReady(t, name)
}

func (r *rolling) awaitReady(t *testing.T, name string) {
	t.Helper()
	r.fetch(t, "http://"+r.ready[name]+"/readyz")
}

// wantNoAlarm has the publisher look at the log, and at the HSM's count, with a
// monitor that remembers what it saw.
func (r *rolling) wantNoAlarm(t *testing.T) {
	t.Helper()
	r.awaitCheckpoint(t) // the monitor gets no time to wait for the signatures
	r.runProgram(t, "reprosign", "log", "monitor", "--once", "--state", "monitor", "--trust", "policy.json",
		"--hsm-count", "http://"+r.ready["reprosign-signer"], "--patience-hsm", "1ms", r.url)
}

// awaitCheckpoint is the part of [harness.Settle] that the released schema allows.
func (r *rolling) awaitCheckpoint(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "a checkpoint of all entries", func() bool {
		covered, err := r.postgres.Query(t.Context(), harness.ReleasedDatabase, `
			SELECT NOT EXISTS (SELECT FROM reprosign.log_pending)
			   AND EXISTS (SELECT FROM reprosign.log_checkpoints JOIN reprosign.log_state USING (size))`)
		testkit.Check(t, err)
		return strings.TrimSpace(covered) == "t"
	})
}

// buildSupported builds the programs of the supported version, whose source is kept so that
// a copy of the tree without its history is enough.
func buildSupported(t *testing.T) (dir string) {
	t.Helper()
	source := t.TempDir()
	supported.unpack(t, "source.tar.gz", source)
	dir = testkit.Path("bin/.test-" + filepath.Base(supported.dir)) // kept, so that Go need not link them again
	harness.Succeed(t, source, nil, "flock", testkit.Must(filepath.Abs(supported.dir)), "go", "build", "-trimpath", harness.NoDebugger, "-o", dir+"/",
		"./cmd/reprosign", "./cmd/reprosign-coordinator", "./cmd/reprosign-signer", "./cmd/reprosign-rebuilder", "./cmd/reprosign-dashboard", "./cmd/reprosign-verify")
	return dir
}
