//go:build e2e

package guides_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// clientUpdates is a client that keeps its lists and its key.
const clientUpdates = `mkdir -p client/lists/partial
echo "deb [signed-by=/home/client.asc] file:/home/apt stable main" >client/sources.list
apt-get update --error-on=any -o APT::Sandbox::User=root -o Dir::Etc::SourceList=/home/client/sources.list -o Dir::Etc::SourceParts=/dev/null \
	-o Dir::State::Lists=/home/client/lists -o Dir::Cache=/home/client
`

// followSections follows sections of several pages in the order in which a reader meets them, and
// returns what their commands printed.
func followSections(t *testing.T, g *harness.Guide, before func(*harness.Machine, string), sections ...string) string {
	t.Helper()
	var all strings.Builder
	for _, section := range sections {
		_, printed := g.Follow(t, section, before)
		all.WriteString(printed)
	}
	return all.String()
}

func TestE2EAnInstallationIsRestoredMovedAndRepairedAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "admin", "old", "new", "third", "witness")
	old, restored, moved, witness := g.Machines["old"], g.Machines["new"], g.Machines["third"], g.Machines["witness"]
	old.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --rule all --dir /srv/reprosign")
	old.Start(t, "reprosign run /srv/reprosign")
	old.Run(t, "cp /srv/reprosign/invitation.json . && cp /srv/reprosign/certificates/stable.apt.asc client.asc")
	witness.Run(t, "reprosign join invitation.json --witness --name witness.example.net --listen 192.0.2.5:8090 --dir witness")
	witness.Start(t, "reprosign run witness")
	witness.Ready(t)
	const edit = "reprosign policy edit --yes --key $D/private/admin/example.pem "
	old.In(t, "/srv/reprosign", edit+"--add witness/request.txt\nrelease 1.1\npublish 1.1\ncp evidence/* first.json\n"+clientUpdates)

	g.Others = []string{"signer", "server"} // Other tests have the signer's own machine, and the server of the quick start.
	before := func(m *harness.Machine, text string) {
		switch {
		case strings.Contains(text, "--trust trust/trust.json"): // what the backup lacks
			old.In(t, "/srv/reprosign", edit+"--renew\nrelease 1.2\npublish 1.2\nreprosign trust export --dir trust\n"+clientUpdates)
			harness.Expect(t, old.In(t, "/srv/reprosign", "refused reprosign restore nightly.age -i identity.txt --dir $D"), "existing installation")
			harness.Expect(t, old.In(t, "/srv/reprosign", "refused reprosign restore --in-place"), "is running")
			old.Interrupt(t)
			harness.Expect(t, old.Run(t, "reprosign backup stopped.age --dir /srv/reprosign\nage -d -i identity.txt stopped.age | tar -xO database | pg_restore -l"), "log_entries")
			harness.Expect(t, restored.In(t, "/srv/restored", interruptedRestore), "run the same command again", "restore of this installation is unfinished")
		case m == witness:
			restored.Run(t, "cp /srv/restored/policy.json .")
		case strings.Contains(text, "--prepare"):
			harness.Expect(t, restored.In(t, "/srv/restored", afterRestore+clientUpdates), "has other content in this suite already (signed before a restore)", "verified, unwitnessed: ")
		case strings.Contains(text, "restore move.age"):
			harness.Expect(t, restored.In(t, "/srv/restored", afterLastBackup), "has moved")
		case strings.Contains(text, "--in-place"):
			moved.Run(t, "cp -a /srv/moved /srv/copy")
			moved.Start(t, "reprosign run /srv/moved")
			moved.In(t, "/srv/moved", afterMove)
			moved.Interrupt(t)
			harness.Expect(t, moved.In(t, "/srv/moved", "rm -r $D\nmv /srv/copy $D\n"+withoutAdminKey), "needs 1 more signature from example", "waits for the policy of its next log")
		}
	}
	printed := followSections(t, g, before,
		"operate/backup.md#make-a-backup",
		"operate/backup.md#restore-a-lost-machine",
		"operate/restore-large.md#tell-the-witnesses",
		"operate/backup.md#move-to-another-machine",
		"operate/backup.md#after-going-back-to-a-snapshot")
	harness.Expect(t, printed, "it can be restored here", "entries of the log are lost: witness witness.example.net", "InRelease.evidence.json is lost", "the log continues")
	witness.Interrupt(t)
	moved.Run(t, "cp /srv/moved/policy.json .")
	witness.Run(t, "reprosign join policy.json --dir witness")
	witness.Start(t, "reprosign run witness")
	moved.In(t, "/srv/moved", "release 1.3\npublish 1.3\nreprosign log verify http://127.0.0.1:8080 --trust $D/policy.json\n"+clientUpdates)
}

// interruptedRestore fails when a part of the installation is there.
const interruptedRestore = `mkdir /srv/postgresql
ln -s "$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)"/* /srv/postgresql
ln -sf /bin/false /srv/postgresql/pg_restore
refused env PG_BINDIR=/srv/postgresql reprosign restore nightly.age -i identity.txt --dir $D
cat $D/state/coordinator/blocked.txt
`

// afterRestore also submits the lost version with another content.
const afterRestore = `refused publish 1.2
rm -rf /srv/source && mkdir /srv/source
tar -C /srv/source --strip-components=1 -xf $D/sample/reprosign-sample_1.0.tar.gz
sed -i "s/(1.0)/(1.2)/" /srv/source/debian/changelog
sed -i 's/^Description: /&other /' /srv/source/debian/control
(cd $D/sample && dpkg-source -b /srv/source)
refused reprosign submit $D/sample/reprosign-sample_1.2.dsc --suite stable --wait --timeout 2m
rm $D/state/rebuilder/spool/*/out/*_1.2_all.deb
release 1.2
publish 1.2
reprosign trust export --dir trust
reprosign evidence update first.json --dashboard http://127.0.0.1:8080 --trust trust/trust.json
reprosign verify packages/*_1.1_all.deb first.json --trust trust/trust.json
curl -fsS --noproxy '*' http://127.0.0.1:8080/checkpoint | head -n 1 >origin
`

// afterLastBackup writes it again, so that it can also be opened without the ticket.
const afterLastBackup = `reprosign backup again.age --move-to "$(cat ticket.txt)" --recipients-file identity.pub
refused timeout 60 reprosign-coordinator --config $D/coordinator.toml
`

// afterMove also tries to continue the log a second time.
const afterMove = `release 1.3
curl -fsS --noproxy '*' http://127.0.0.1:8080/checkpoint | head -n 1 | cmp - origin
test ! -e $D/private/restore
reprosign restore again.age --identity identity.txt --dir /srv/twice --dry-run -o json | grep '"moved": false'
`

const withoutAdminKey = `mv $D/private/admin/example.pem admin.pem
refused reprosign restore --in-place >steps
cat steps
refused timeout 60 reprosign run $D
sed -n 's/.*an admin signs it: .\(reprosign countersign .*\)KEY.$/\1admin.pem --yes/p' steps | sh -e
reprosign restore --in-place
mv admin.pem $D/private/admin/example.pem
`

// betweenPlaces restores an installation from a directory as services, and that in a directory again.
const betweenPlaces = `mkdir -m 755 /var/lib/test
cd /var/lib/test
age-keygen -o identity.txt 2>/dev/null
reprosign init --name log.example.org --user-id Example --hsm software --dir first >/dev/null
age-keygen -y identity.txt >first/backup-recipients.txt
start() {
	reprosign run "$1" >"$1.log" 2>&1 &
	timeout 120 sh -c "until grep -q 'all processes are ready' '$1.log'; do sleep 0.1; done" || { cat "$1.log"; exit 1; }
}
start first
reprosign backup first.age --dir first
kill $! && wait

cp "$DEPLOY/reprosign-backup.timer" /usr/lib/systemd/system/
reprosign restore first.age --identity identity.txt
test -L /etc/systemd/system/timers.target.wants/reprosign-backup.timer
test -z "$(find /var/lib/reprosign-coordinator ! -user reprosign-coordinator; find /var/lib/reprosign-signer ! -user reprosign-signer)"
test -z "$(find /etc/reprosign/private -perm /077; grep -r /var/lib/test /etc/reprosign)"
grep -q credential:log /etc/reprosign/coordinator.toml
test -f /etc/reprosign/rebuilder-1.toml
$(sed -n 's/^ExecStart=//p' "$DEPLOY/reprosign-backup.service")

# Without its signature, the backup needs a confirmation of its drop-ins.
cp /etc/reprosign/policy.json trust.json
age -d -i identity.txt /var/lib/reprosign-backup/*.age >signed.tar
head -c $(($(stat -c %s signed.tar) / 512 * 512)) signed.tar | age -R first/backup-recipients.txt >stripped.age
if reprosign restore stripped.age --identity identity.txt --trust trust.json --dir last --dry-run 2>said; then exit 1; fi
grep -q 'can run commands as root' said
reprosign restore stripped.age --identity identity.txt --trust trust.json --dir last --dry-run $(grep -o -e '--accept-unverified .*' said)

rm -r first
reprosign restore /var/lib/reprosign-backup/*.age --identity identity.txt --dir last --trust trust.json --signed-by coordinator
test -z "$(grep -r 'credential:\|/etc/reprosign\|/var/lib/reprosign-' last/*.toml)"
start last
reprosign log verify http://127.0.0.1:8080 --trust last/policy.json
`

func TestE2EAnInstallationChangesBetweenADirectoryAndServices(t *testing.T) {
	t.Parallel()
	deploy := testkit.Path("deploy/systemd")
	bin := t.TempDir()
	harness.BuildPrograms(t, bin)
	// All processes end with the first one of their namespace.
	c := exec.CommandContext(t.Context(), "unshare", "-m", "-n", "-i", "-p", "--kill-child", "--mount-proc", "sh", "-exc", installPackage+betweenPlaces)
	c.Env = append(os.Environ(), "SYSTEMD_OFFLINE=1", "BIN="+bin, "CHANGES="+t.TempDir(), "DEPLOY="+deploy)
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v (the test requires root)\n%s", err, out)
	}
}
