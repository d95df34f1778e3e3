//go:build long

package guides_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// installPostgres does what the page leaves to the manuals of PostgreSQL: a server that other machines reach.
const installPostgres = `cp "$SQL"/roles.sql "$SQL"/database.sql ~
programs=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
install -d -o postgres /srv/postgresql
cd /srv/postgresql
runuser -u postgres -- $programs/initdb -D data -A trust >/dev/null
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=db -addext subjectAltName=IP:192.0.2.3 -keyout data/server.key -out data/server.crt
chown postgres data/server.*
cp data/server.crt ~/database-ca.pem
echo 'hostssl reprosign all 192.0.2.0/24 scram-sha-256' >>data/pg_hba.conf
printf "listen_addresses = '192.0.2.3'\nssl = on\nunix_socket_directories = '/srv/postgresql'\n" >>data/postgresql.conf
runuser -u postgres -- $programs/pg_ctl -D data -w -l server.log start >/dev/null
`

const stopPostgres = `cd /srv/postgresql && runuser -u postgres -- $(ls -d /usr/lib/postgresql/*/bin | tail -n 1)/pg_ctl -D data -m fast -w stop`

// setPasswords stands for \password in psql.
const setPasswords = `psql -q reprosign -c "ALTER ROLE reprosign_coordinator_login PASSWORD 'one'" -c "ALTER ROLE reprosign_dashboard_login PASSWORD 'two'"`

const writePasswords = `cd /srv/reprosign
umask 077
mkdir -p private/dashboard
echo 192.0.2.3:5432:reprosign:reprosign_coordinator_login:one >private/coordinator/pgpass
echo 192.0.2.3:5432:reprosign:reprosign_dashboard_login:two >private/dashboard/pgpass
cp ~/database-ca.pem .
`

func TestLongSignerDatabaseAndBusMoveToOtherMachines(t *testing.T) {
	g := harness.NewGuide(t, "one", "two", "three")
	build := exec.CommandContext(t.Context(), "go", "build", harness.NoDebugger, "-o", filepath.Join(g.Dir, "bin")+"/", "github.com/nats-io/nats-server/v2")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the NATS server: %v\n%s", err, out)
	}
	sql := testkit.Path("deploy/postgresql")
	three := g.Machines["three"]
	three.Env = []string{"PGHOST=/srv/postgresql", "PGUSER=postgres", "SQL=" + sql}
	_, printed := g.Follow(t, "operate/several-machines.md", func(m *harness.Machine, text string) {
		switch {
		case strings.Contains(text, "roles.sql"):
			three.Run(t, installPostgres)
			t.Cleanup(func() { three.Run(t, stopPostgres) })
		case strings.Contains(text, "nats-config"):
			g.Machines["one"].Run(t, "cp /srv/reprosign/policy.json ~")
		case strings.Contains(text, "[database]"):
			three.Run(t, setPasswords)
			m.Run(t, writePasswords)
		}
	})
	if n := strings.Count(printed, "ok: reprosign-sample 1.0 amd64 (stable): signed, verified"); n != 2 {
		t.Errorf("%d releases were signed, expected one after the first step and one after the last:\n%s", n, printed)
	}
	for _, file := range []string{"one/reprosign/state/signer", "one/reprosign/private/signer", "three/reprosign"} {
		if found, _ := filepath.Glob(filepath.Join(g.Dir, file)); found != nil {
			t.Errorf("%s is still there", file)
		}
	}
	if invitation := g.Machines["one"].Run(t, "cat /srv/reprosign/invitation.json"); !strings.Contains(invitation, `"bus":"tls://192.0.2.3:4222"`) {
		t.Errorf("the invitation is %s", invitation)
	}
}
