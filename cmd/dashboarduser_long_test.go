//go:build long

package cmd_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// asBefore turns a new installation into one whose dashboard runs as the coordinator's user, with
// the files that version 871aa3f wrote, and a line of the operator in each.
const asBefore = `rm /etc/systemd/system/reprosign-coordinator.service.d/dashboard.conf
cat >/etc/systemd/system/reprosign-dashboard.service.d/one-machine.conf <<END
# Only the coordinator's user can reach its PostgreSQL. Remove this file when the database has a server of its own.
[Service]
User=reprosign-coordinator
LoadCredential=
Nice=5
END
sed -i "s|^dsn = .*|dsn_file = '/var/lib/reprosign-coordinator/dashboard.dsn'\n# mine|" /etc/reprosign/dashboard.toml
`

const upgradeServices = `reprosign upgrade
test -z "$(reprosign upgrade 2>&1)"
grep -q Nice=5 /etc/systemd/system/reprosign-dashboard.service.d/one-machine.conf
grep -q '# mine' /etc/reprosign/dashboard.toml
`

// runServices starts coordinator and dashboard with the user, environment and commands of their
// units, and tries the database as several users.
const runServices = `setting() { cat /usr/lib/systemd/system/reprosign-$1.service /etc/systemd/system/reprosign-$1.service.d/* | sed -n "s/^$2=+*//p"; }
systemd-analyze verify --man=no --recursive-errors=no reprosign-coordinator.service reprosign-dashboard.service
install -d -m 700 -o reprosign-coordinator /var/lib/reprosign-coordinator /run/keys
setting coordinator LoadCredential | sed '0,/^$/d' | while IFS=: read -r name file; do install -m 400 -o reprosign-coordinator "$file" "/run/keys/$name"; done
for u in coordinator dashboard; do
	sh -ec "$(setting $u ExecStartPre)"
	runuser -u "$(setting $u User | tail -n 1)" -- env CREDENTIALS_DIRECTORY=/run/keys $(setting $u Environment) $(setting $u ExecStart) >>/run/log 2>&1 &
done
curl -fsS --noproxy '*' --retry 120 --retry-delay 1 --retry-all-errors -o /dev/null http://127.0.0.1:8080/ 2>/dev/null || { cat /run/log; exit 1; }
echo "the dashboard runs as $(ps -o user:30= -C reprosign-dashboard)"
try() {
	user=$1 && shift
	if runuser -u "$user" -- psql -XAt -c "$4" "host=$1 user=$2 dbname=$3" >/dev/null 2>&1; then echo "$user may: $*"; else echo "$user may not: $*"; fi
}
own=/var/lib/reprosign-coordinator/postgresql shared=/run/reprosign-database
try reprosign-dashboard $shared reprosign_dashboard_login reprosign 'SELECT FROM public_face.releases'
try reprosign-dashboard $shared reprosign_dashboard_login reprosign 'SELECT FROM reprosign.statements'
try reprosign-dashboard $shared reprosign_dashboard_login postgres SELECT
try reprosign-dashboard $shared postgres reprosign SELECT
try reprosign-dashboard $own postgres reprosign SELECT
try nobody $shared reprosign_dashboard_login reprosign SELECT
try reprosign-coordinator $own postgres reprosign 'SELECT FROM reprosign.statements'
try root $own postgres reprosign SELECT
`

func TestLongTheDashboardHasItsOwnUserAndOnlyItsReadOnlyRole(t *testing.T) {
	deploy, err := filepath.Abs("../deploy/systemd")
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	buildPrograms(t, bin)
	for name, between := range map[string]string{"new": "", "upgraded": asBefore + upgradeServices} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			script := installPackage + "cd /\nreprosign init --name log.example.org --user-id Example --hsm software >/dev/null\n" + between + runServices
			// All processes end with the first one of their namespace.
			c := exec.CommandContext(t.Context(), "unshare", "-m", "-n", "-i", "-p", "--kill-child", "--mount-proc", "sh", "-ec", "mount -t tmpfs none /dev/shm\n"+script)
			c.Env = append(os.Environ(), "SYSTEMD_OFFLINE=1", "BIN="+bin, "CHANGES="+t.TempDir(), "DEPLOY="+deploy)
			out, err := c.CombinedOutput()
			if err != nil {
				t.Fatalf("%v (the test requires root)\n%s", err, out)
			}
			const shared, own = "/run/reprosign-database", "/var/lib/reprosign-coordinator/postgresql"
			expect(t, string(out),
				"the dashboard runs as reprosign-dashboard\n",
				"reprosign-dashboard may: "+shared+" reprosign_dashboard_login reprosign SELECT FROM public_face.releases",
				"reprosign-dashboard may not: "+shared+" reprosign_dashboard_login reprosign SELECT FROM reprosign.statements",
				"reprosign-dashboard may not: "+shared+" reprosign_dashboard_login postgres",
				"reprosign-dashboard may not: "+shared+" postgres",
				"reprosign-dashboard may not: "+own+" postgres",
				"nobody may not: ", "reprosign-coordinator may: ", "root may: ")
		})
	}
}
