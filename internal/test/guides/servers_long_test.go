//go:build long

package guides_test

import (
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// serverCertificates makes the certificate of machine three, its authority, and another authority.
const serverCertificates = `certify() { name=$1; shift; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$name -keyout $name.key -out $name.pem "$@"; }
certify ca
certify other
certify server -CA ca.pem -CAkey ca.key -addext subjectAltName=IP:192.0.2.3 -addext basicConstraints=CA:FALSE
`

// emptyPostgreSQL prepares a server that admits only its admin so far.
const emptyPostgreSQL = `ln -s "$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)" /srv/bin
install -d -o postgres /srv/data
echo "it's secret" >/srv/password
runuser -u postgres -- /srv/bin/initdb --no-sync --pwfile /srv/password -D /srv/data
install -o postgres -m 600 server.pem server.key /srv/data
echo 'hostssl all postgres all scram-sha-256' >/srv/data/pg_hba.conf
umask 077
echo "host=192.0.2.2,192.0.2.3 user=postgres password='it\'s secret' sslrootcert=ca.pem" >admin.dsn
sed s/secret/wrong/ admin.dsn >password.dsn
sed s/ca.pem/other.pem/ admin.dsn >authority.dsn
`

const (
	initWithSoftHSM = "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --dir $D "
	separateBus     = " --bus tls://192.0.2.3:4222 --bus-ca "
)

// separateServers is three machines. The third has PostgreSQL and NATS.
type separateServers struct{ one, two, three *harness.Machine }

func (separateServers) run(t *testing.T, m *harness.Machine, script string, want ...string) {
	t.Helper()
	harness.Expect(t, m.In(t, "/srv/reprosign", "test -e $REPROSIGN_CONFIG || unset REPROSIGN_CONFIG\n"+script), want...)
}

func TestLongAnInstallationOnSeparateServersGetsASecondCoordinator(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "two", "three")
	harness.BuildNATS(t, filepath.Join(g.Dir, "bin"))
	s := separateServers{g.Machines["one"], g.Machines["two"], g.Machines["three"]}
	s.three.Run(t, serverCertificates+emptyPostgreSQL)
	s.three.Start(t, "setpriv --reuid postgres --regid postgres --clear-groups /srv/bin/postgres -D /srv/data -h 192.0.2.3 -k '' -l -c ssl_cert_file=server.pem")
	testkit.Await(t, "PostgreSQL", func() error { return s.three.Command("pg_isready -h 192.0.2.3").Run() })
	s.initWithDatabase(t)
	s.moveBus(t)
	s.addCoordinator(t)
	s.takeTurns(t)
}

func (s separateServers) initWithDatabase(t *testing.T) {
	s.run(t, s.two, "refused "+initWithSoftHSM+"--database password.dsn", "check user and password")
	s.run(t, s.two, "refused "+initWithSoftHSM+"--database authority.dsn", "sslrootcert must have the authority")
	s.run(t, s.two, initWithSoftHSM+"--database admin.dsn --dry-run", "private/coordinator/pgpass", "waits for no standby")

	s.run(t, s.one, "refused "+initWithSoftHSM+"--address 192.0.2.1 --database admin.dsn", "pg_hba.conf of each server", "it continues")
	s.three.Run(t, "echo 'hostssl reprosign all all scram-sha-256' >>/srv/data/pg_hba.conf\nrunuser -u postgres -- /srv/bin/pg_ctl -D /srv/data reload")
	s.run(t, s.one, "refused reprosign init --dir $D", "pass the flag again")
	s.run(t, s.one, "reprosign init --dir $D --database admin.dsn\nrefused grep -r \"'s secret\" $D", "move admin.dsn to a separate machine")
	s.run(t, s.one, "reprosign init --dir $D\ncat admin.dsn | reprosign upgrade --database /dev/stdin", "Nothing to do", "is up to date")

	s.run(t, s.two, "refused "+initWithSoftHSM+"--database admin.dsn\ntest ! -e $D", "holds another installation")
}

// moveBus leaves the task of an open release behind.
func (s separateServers) moveBus(t *testing.T) {
	s.one.Start(t, "reprosign run /srv/reprosign coordinator")
	s.run(t, s.one, "reprosign submit $D/sample/*_1.0.dsc --suite stable\nreprosign address"+separateBus+"ca.pem\ncp $D/invitations/bus.json .", "--role bus")
	s.one.Interrupt(t)
	s.three.Run(t, "reprosign join bus.json --role bus --tls-cert server.pem --tls-key server.key --dir /srv/bus")
	s.three.Start(t, "reprosign run /srv/bus")
	s.one.Start(t, "reprosign run /srv/reprosign")
	s.run(t, s.one, "reprosign submit $D/sample/*_1.0.dsc --suite stable --wait --timeout 2m")

	s.run(t, s.two, "refused "+initWithSoftHSM+separateBus+"other.pem\ntest ! -e $D", "not trusted")
}

func (s separateServers) addCoordinator(t *testing.T) {
	const join = " --role coordinator --name second --address 192.0.2.2 --public-dashboard --identity host --dir $D"
	s.run(t, s.one, `ssh-keygen -q -t ed25519 -N '' -f host
reprosign invite coordinator >plain.json
reprosign invite coordinator --to host.pub --dir $D >second.age
refused reprosign join second.age`+join, "contains a coordinator already")
	s.run(t, s.two, "refused reprosign join plain.json"+join+"\ntest ! -e $D", "lacks the log's key")
	s.run(t, s.two, "reprosign join second.age"+join+" >said\nreprosign join plain.json"+join+" >>said\nrefused grep Changed said\ncp $D/coordinator-request.txt .")
	s.two.Start(t, "reprosign run /srv/reprosign")
	s.run(t, s.one, "reprosign policy edit --add coordinator-request.txt --key $D/private/admin/example.pem")
	s.two.Ready(t)
	s.run(t, s.one, "release 1.1\npublish 1.1")
}

// takeTurns has each coordinator finish what the other has opened.
func (s separateServers) takeTurns(t *testing.T) {
	const others = "reprosign run /srv/reprosign softhsm signer rebuilder"
	const submit = "reprosign submit $D/sample/*_1.1.dsc --suite stable --build-options "
	const wait = " --wait --timeout 2m --evidence turns"
	s.one.Interrupt(t)
	s.run(t, s.one, submit+"nocheck")
	s.two.Interrupt(t)
	s.one.Start(t, "reprosign run /srv/reprosign")
	s.run(t, s.one, "mkdir turns\n"+submit+"nocheck"+wait)
	s.one.Interrupt(t)

	s.one.Start(t, "reprosign run /srv/reprosign coordinator")
	s.run(t, s.one, submit+"nodoc")
	s.one.Interrupt(t)
	s.two.Start(t, "reprosign run /srv/reprosign")
	s.one.Start(t, others)
	s.run(t, s.one, submit+"nodoc"+wait+`
release 1.2
publish 1.2
reprosign policy edit --renew --key $D/private/admin/example.pem
reprosign log verify http://192.0.2.2:8080 --trust $D/policy.json`)
}
