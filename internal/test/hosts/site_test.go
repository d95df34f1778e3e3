//go:build e2e

package hosts_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// This file provides what the manual expects a site to have: certificates, an HSM and PostgreSQL.

// certify writes NAME.pem and NAME.key for a host, and ca.pem if it is missing.
func certify(t *testing.T, m *harness.Machine) {
	t.Helper()
	m.Run(t, `issue() { openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 "$@"; }
name=$(uname -n)
test -e ca.pem || issue -subj /CN=ca -addext basicConstraints=critical,CA:true -keyout ca.key -out ca.pem
issue -CA ca.pem -CAkey ca.key -subj /CN=$name.example.org -addext subjectAltName=DNS:$name.example.org -keyout $name.key -out $name.pem`)
}

// hostKey creates the SSH key of a host, and copies its public half to NAME.pub.
func hostKey(t *testing.T, m *harness.Machine) {
	t.Helper()
	m.Run(t, `mkdir /etc/ssh
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
cp /etc/ssh/ssh_host_ed25519_key.pub $(uname -n).pub`)
}

// enable installs a systemd service with the given [Service] settings, and starts it now
// and at each boot.
func enable(t *testing.T, m *harness.Machine, name, settings string) {
	t.Helper()
	m.Run(t, fmt.Sprintf(`cat >/etc/systemd/system/%[1]s.service <<EOF
[Service]
%[2]s
[Install]
WantedBy=multi-user.target
EOF
systemctl enable --now %[1]s`, name, settings))
}

// startHSM starts a device in its factory state, and returns its TLS fingerprint.
func startHSM(t *testing.T, m *harness.Machine) string {
	t.Helper()
	enable(t, m, "hsm", "ExecStart=reprosign-softhsm --listen "+m.Address+":443 --state /srv/hsm.json")
	var out []byte
	testkit.Await(t, "the HSM", func() (err error) {
		out, err = m.Command("reprosign hsm pin https://" + m.Address).Output()
		return err
	})
	return regexp.MustCompile(`sha256:\w+`).FindString(string(out))
}

const postgresPrograms = "$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)"

// database is PostgreSQL with a synchronous standby. Its methods do what a cluster manager does.
type database struct{ primary, standby *harness.Machine }

// startDatabase starts PostgreSQL on primary and standby, and writes the superuser's
// connection string to admin.dsn.
func startDatabase(t *testing.T, primary, standby *harness.Machine) *database {
	t.Helper()
	primary.Run(t, fmt.Sprintf(`install -d -o postgres /srv/data
runuser -u postgres -- %s/initdb --no-sync -A trust /srv/data
cat >>/srv/data/pg_hba.conf <<EOF
hostssl all all samenet scram-sha-256
hostssl replication postgres samenet trust
EOF
cat >>/srv/data/postgresql.conf <<EOF
listen_addresses = '*'
ssl = on
ssl_cert_file = '/srv/tls.pem'
ssl_key_file = '/srv/tls.key'
EOF
umask 077
echo 'host=%s.example.org,%s.example.org user=postgres password=test sslmode=verify-full sslrootcert=/home/ca.pem' >admin.dsn`,
		postgresPrograms, primary.Name, standby.Name))
	for _, m := range []*harness.Machine{primary, standby} {
		certify(t, m)
		m.Run(t, "for f in pem key; do install -o postgres -m 600 $(uname -n).$f /srv/tls.$f; done")
	}
	d := &database{primary, standby}
	startPostgres(t, primary)
	query(t, primary, "postgres", "ALTER ROLE postgres PASSWORD 'test'")
	d.rebuildStandby(t)
	return d
}

// startPostgres starts PostgreSQL as a transient unit. It must not restart after a reboot,
// because it may no longer be the primary.
func startPostgres(t *testing.T, m *harness.Machine) {
	t.Helper()
	m.Run(t, "systemd-run --collect --unit=database --uid=postgres --service-type=notify -p KillSignal=SIGQUIT "+postgresPrograms+"/postgres -D /srv/data")
}

// rebuildStandby recreates the standby from a base backup of the primary, and turns
// synchronous replication on.
func (d *database) rebuildStandby(t *testing.T) {
	t.Helper()
	d.standby.Run(t, `! systemctl is-active database || systemctl stop database
rm -rf /srv/data
install -d -o postgres -m 700 /srv/data
runuser -u postgres -- `+postgresPrograms+`/pg_basebackup --no-sync -c fast -R -D /srv/data -h `+d.primary.Address)
	startPostgres(t, d.standby)
	d.setSynchronousStandbys(t, "*")
	testkit.Eventually(t, "a synchronous standby", func() bool {
		return query(t, d.primary, "postgres", "SELECT sync_state FROM pg_stat_replication") == "sync"
	})
}

// failOver continues without the failed server, and turns synchronous replication off. If
// the primary has failed, it promotes the standby.
func (d *database) failOver(t *testing.T, failed *harness.Machine) {
	t.Helper()
	if failed == d.primary {
		d.primary, d.standby = d.standby, d.primary
		query(t, d.primary, "postgres", "SELECT pg_promote()")
	}
	d.setSynchronousStandbys(t, "")
	query(t, d.primary, "postgres", "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
}

func (d *database) setSynchronousStandbys(t *testing.T, standbys string) {
	t.Helper()
	query(t, d.primary, "postgres", "ALTER SYSTEM SET synchronous_standby_names = '"+standbys+"'; SELECT pg_reload_conf()")
}

func query(t *testing.T, m *harness.Machine, name, sql string) string {
	t.Helper()
	return strings.TrimSpace(m.Run(t, postgresPrograms+"/psql -qAt -v ON_ERROR_STOP=1 -U postgres "+name+" <<'EOF'\n"+sql+"\nEOF"))
}
