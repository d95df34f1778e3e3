//go:build long

package guides_test

import (
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// The directories of the page.
const (
	firstDir    = "/srv/reprosign"
	replacedDir = "/srv/replaced"
)

const (
	asSuperuser = `psql -v ON_ERROR_STOP=1 "$(cat admin.dsn)" `
	sameLog     = "curl -fsS http://192.0.2.1:8080/checkpoint | head -n 1 | cmp - origin\n"
	noteLog     = "curl -fsS http://192.0.2.1:8080/checkpoint | head -n 1 >origin\n"
	nightly     = "reprosign backup nightly.age -R identity.pub\n"
)

// restoredSite begins on its first machine, with a separate bus. Then its signer and its database
// move out, and a second coordinator joins.
type restoredSite struct{ first, second, servers, signer *harness.Machine }

func TestLongSeveralMachinesAreRestoredAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "first", "second", "servers", "signer")
	harness.BuildNATS(t, filepath.Join(g.Dir, "bin"))
	s := restoredSite{g.Machines["first"], g.Machines["second"], g.Machines["servers"], g.Machines["signer"]}
	s.install(t)
	follow := func(section, want string) {
		t.Helper()
		_, printed := g.Follow(t, "operate/"+section, func(*harness.Machine, string) {})
		harness.Expect(t, printed, want)
	}

	follow("restore-large.md#move-the-database", "nothing is lost")
	s.first.In(t, firstDir, "release 1.1\npublish 1.1\n"+sameLog)
	s.addCoordinator(t)

	s.first.In(t, firstDir, nightly+"release 1.2\npublish 1.2\nreprosign trust export --dir trust --dashboard http://192.0.2.1:8080")
	harness.Expect(t, s.second.In(t, "/srv/other", "refused reprosign restore nightly.age -i identity.txt --database admin.dsn --dir $D\ntest ! -e $D"), "holds another installation")
	s.second.Interrupt(t)
	s.servers.Run(t, asSuperuser+"-c 'DROP DATABASE reprosign WITH (FORCE)'")
	follow("restore-large.md#restore-the-database", "ends that log")
	harness.Expect(t, s.second.Run(t, "! reprosign backup old.age -R identity.pub --dir /srv/second"), "password authentication failed")
	s.first.Run(t, "cp "+firstDir+"/policy.json .") // it is not ready while the signer halts
	follow("backup.md#tell-the-signer", "follows the next log")
	g.Follow(t, "operate/restore-large.md#tell-the-other-coordinators", func(*harness.Machine, string) {})
	s.second.Ready(t)
	s.first.In(t, firstDir, "rm $D/state/rebuilder/spool/*/out/*_1.2_all.deb\nrelease 1.2\npublish 1.2\n"+noteLog+nightly+"release 1.3")

	s.first.Interrupt(t)
	harness.Expect(t, s.first.In(t, firstDir, "refused reprosign restore --in-place\nrm -r $D"), "192.0.2.2", "stop all coordinators")
	follow("backup.md#replace-one-machine", "the log goes on")
	s.replace(t, s.signer, "/srv/signer")
	s.replace(t, s.second, "/srv/second")
	s.first.In(t, replacedDir, "release 1.4\npublish 1.4\n"+sameLog)

	s.recoverEarlierCopy(t)
}

func (s restoredSite) install(t *testing.T) {
	startOpenPostgreSQL(t, s.servers)
	s.first.Run(t, "D="+firstDir+"\n"+initWithSoftHSM+"--rule all --address 192.0.2.1 --public-dashboard"+separateBus+`ca.pem
cp $D/invitations/bus.json .
for key in identity second signer; do age-keygen -o $key.key; age-keygen -y $key.key >$key.pub; done
mv identity.key identity.txt
echo log.example.org >origin`)
	s.servers.Run(t, "reprosign join bus.json --role bus --tls-cert server.pem --tls-key server.key --dir /srv/bus")
	s.servers.Start(t, "reprosign run /srv/bus")
	s.first.In(t, firstDir, "reprosign invite signer --move --to signer.pub --dir $D >signer.age")
	s.first.Start(t, "reprosign run "+firstDir)
	s.signer.Run(t, "reprosign join signer.age --role signer --name signer1 --identity signer.key --dir /srv/signer\ncp /srv/signer/signer-request.txt .")
	s.first.In(t, firstDir, "reprosign policy edit --yes --add signer-request.txt --remove-signer signer --key $D/private/admin/example.pem")
	s.first.Interrupt(t)
	s.first.Start(t, "reprosign run "+firstDir+" coordinator dashboard rebuilder")
	s.signer.Start(t, "reprosign run /srv/signer")
	s.signer.Ready(t)
	s.first.In(t, firstDir, "release 1.0.1\nreprosign signer remove")
}

func (s restoredSite) addCoordinator(t *testing.T) {
	s.first.In(t, firstDir, "reprosign invite coordinator --to second.pub --dir $D >second.age")
	s.second.Run(t, "reprosign join second.age --role coordinator --name second --address 192.0.2.2 --identity second.key --dir /srv/second\ncp /srv/second/coordinator-request.txt .")
	s.first.In(t, firstDir, "reprosign policy edit --yes --add coordinator-request.txt --key $D/private/admin/example.pem")
	s.second.Start(t, "reprosign run /srv/second")
}

// replace restores a machine that has joined, in a directory whose name ends in 2.
func (restoredSite) replace(t *testing.T, m *harness.Machine, dir string) {
	m.Run(t, "reprosign backup machine.age -R identity.pub --dir "+dir)
	m.Interrupt(t)
	harness.Expect(t, m.In(t, dir, "rm -r $D\nreprosign restore machine.age -i identity.txt --dir ${D}2"), "the log goes on")
	m.Start(t, "reprosign run "+dir+"2")
	m.Ready(t)
}

// recoverEarlierCopy does what a point-in-time recovery does.
func (s restoredSite) recoverEarlierCopy(t *testing.T) {
	s.second.Interrupt(t)
	s.first.In(t, replacedDir, `pg_dump --create "$(cat admin.dsn) dbname=reprosign" >earlier.sql`+"\nrelease 1.5\n"+nightly)
	s.first.Interrupt(t)
	s.servers.Run(t, asSuperuser+"-q -c 'DROP DATABASE reprosign WITH (FORCE)' -f earlier.sql")
	harness.Expect(t, s.first.In(t, firstDir, "refused reprosign restore nightly.age -i identity.txt --dir $D\nrefused timeout 60 reprosign run $D"), "which had at least", "is unfinished")
	s.first.In(t, firstDir, "reprosign restore --in-place --database admin.dsn\ncp $D/policy.json .")
	s.first.Start(t, "reprosign run "+firstDir)
	s.signer.Interrupt(t)
	s.signer.Run(t, "reprosign restore --in-place --trust policy.json --dir /srv/signer2")
	s.signer.Start(t, "reprosign run /srv/signer2")
	s.first.In(t, firstDir, "release 1.5\npublish 1.5\nreprosign log verify http://192.0.2.1:8080 --trust $D/policy.json")
}

// startOpenPostgreSQL starts an empty server on the third machine, which admits all our logins.
func startOpenPostgreSQL(t *testing.T, m *harness.Machine) {
	m.Run(t, serverCertificates+emptyPostgreSQL+`echo 'hostssl reprosign all all scram-sha-256' >>/srv/data/pg_hba.conf
runuser -u postgres -- /srv/bin/pg_ctl -D /srv/data -l /srv/data/log -o "-h 192.0.2.3 -k '' -l -F -c ssl_cert_file=server.pem" start`)
	t.Cleanup(func() { m.Run(t, "runuser -u postgres -- /srv/bin/pg_ctl -D /srv/data -m immediate stop") })
}

func TestLongServicesWithASeparateDatabaseAreRestoredFromTheirTimer(t *testing.T) {
	t.Parallel()
	g := harness.NewHosts(t, "old", "new", "database")
	old, restored := g.Machines["old"], g.Machines["new"]
	startOpenPostgreSQL(t, g.Machines["database"])
	old.Run(t, `reprosign init --name log.example.org --user-id Example --hsm software
reprosign join /etc/reprosign/invitation.json --role witness --name witness.example.net
age-keygen -o identity.txt
age-keygen -y identity.txt >/etc/reprosign/backup-recipients.txt
systemctl stop 'reprosign-*.service'
reprosign backup move.age --move-to "$(reprosign restore --prepare --database admin.dsn)"
if systemctl start reprosign-witness; then exit 1; fi
systemctl stop 'reprosign-*.service'
reprosign restore move.age --database admin.dsn
cp /etc/reprosign/policy.json trusted.json
systemctl start reprosign-backup
cp /var/lib/reprosign-backup/*.age nightly.age`)
	old.PowerOff(t)
	harness.Expect(t, restored.Run(t, `reprosign restore nightly.age -i identity.txt --trust trusted.json
for unit in witness.service dashboard.service backup.timer; do systemctl is-active reprosign-$unit; done
systemctl start reprosign-backup
reprosign submit /var/lib/reprosign-sample/*.dsc --suite stable --wait --timeout 2m`), "the log goes on", "the witness has a new key")
}
