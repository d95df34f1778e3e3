//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/proxy/proxytest"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// keysSeenBy is a script that lists the keys and spools among the files that a service sees.
func keysSeenBy(unit string) string {
	return "nsenter --mount --target=$(systemctl show --value -p MainPID " + unit + ") " +
		`find /etc/reprosign /var/lib /run/credentials '(' -name '*.seed' -o -name nats -o -name spool ')'`
}

// The project two rebuilds for the project one, and may only use port 443. Gamma rebuilds for both
// through a proxy, and resolves no names.
func TestLongAMachineRebuildsForSeveralInstallations(t *testing.T) {
	g := harness.NewHosts(t, "one", "two", "gamma")
	one := g.Machines["one"]
	two := g.Machines["two"]
	gamma := g.Machines["gamma"]
	one.Run(t, writeProxyConfig+"systemd-run tinyproxy -d -c /home/proxy.conf")
	two.Run(t, allowOnlyPort(443)+"sed -i 's/^192.0.2.2 /203.0.113.2 /' /etc/hosts") // as behind NAT
	gamma.Run(t, allowOnlyPort(3128)+"echo 127.0.0.1 localhost >/etc/hosts")
	for _, project := range []*harness.Machine{one, two} {
		project.Run(t, "n="+project.Name+`
reprosign init --name $n.example.org --user-id Example --hsm software --address $n.example.org
reprosign address $n.example.org --websocket :443
systemctl daemon-reload
systemctl restart reprosign-coordinator
reprosign invite >$n.json`)
	}
	const (
		add    = "reprosign policy edit --out /srv/policy-2.json --key /etc/reprosign/private/admin/example.pem"
		sign   = "reprosign submit /var/lib/reprosign-sample/reprosign-sample_1.0.dsc --suite stable --wait --timeout 3m"
		forOne = "reprosign-rebuilder-for@one.example.org"
		forTwo = "reprosign-rebuilder-for@two.example.org"
	)
	two.Run(t, "reprosign join one.json --name two\ncp /etc/reprosign/rebuilders/one.example.org/request.txt two-one.txt")
	gamma.Run(t, withProxy+`reprosign join one.json --name gamma
cp /etc/reprosign/request.txt gamma-one.txt
find /etc/reprosign -type f | xargs sha256sum >first.sums
reprosign join two.json --name gamma
cp /etc/reprosign/rebuilders/two.example.org/request.txt gamma-two.txt
sha256sum --check first.sums`)
	// A release waits for all rebuilders for longer than the command does.
	one.Run(t, add+" --add two-one.txt --add gamma-one.txt\n"+sign)
	two.Run(t, add+" --add gamma-two.txt\n"+sign)

	for m, unit := range map[*harness.Machine]string{two: forOne, gamma: forTwo} {
		_, name, _ := strings.Cut(unit, "@")
		if seen := m.Run(t, keysSeenBy(unit)); strings.Count(seen, name) != strings.Count(seen, "\n") || seen == "" {
			t.Errorf("%s sees:\n%s", unit, seen)
		}
		if seen := m.Run(t, keysSeenBy("reprosign-rebuilder@1")); strings.Contains(seen, name) {
			t.Errorf("the first rebuilder of %s sees:\n%s", m.Name, seen)
		}
	}
	if strings.Contains(gamma.Journal(1000)+gamma.Run(t, "systemctl show "+forTwo), proxytest.Password) {
		t.Error("the proxy's password is public")
	}

	// An upgrade restarts each, and a second join changes nothing.
	gamma.Run(t, "pid() { systemctl show --value -p MainPID "+forTwo+`; }
before=$(pid)
systemctl try-restart 'reprosign-*.service'
test $(pid) != $before
find /etc/reprosign -type f | xargs sha256sum >all.sums
reprosign join two.json
sha256sum --check all.sums`)
	awaitSuccess(t, gamma, "reprosign doctor || test $? = 7")
	harness.Expect(t, two.Run(t, "systemctl stop "+forOne+"\n! reprosign doctor"), "systemctl start "+forOne)

	gamma.Run(t, `age-keygen -o backup.key
reprosign backup gamma.age -r $(age-keygen -y backup.key)
if reprosign leave one.example.org; then exit 1; fi
reprosign leave one.example.org --yes
systemctl is-active `+forTwo+`
reprosign doctor || test $? = 7
reprosign leave two.example.org --yes
test -z "$(find /etc/reprosign /var/lib/reprosign-rebuilder* -type f)"
reprosign restore gamma.age --identity backup.key 2>said ||
	reprosign restore gamma.age --identity backup.key $(grep -o -e '--accept-unverified .*' said)
sha256sum --check all.sums
systemctl is-active reprosign-rebuilder@1 `+forTwo)
	awaitSuccess(t, gamma, "reprosign doctor || test $? = 7")
}
