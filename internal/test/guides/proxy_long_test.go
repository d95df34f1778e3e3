//go:build long

package guides_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/proxy/proxytest"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// proxyAddress is on the first machine of a guide.
const proxyAddress = "192.0.2.1:3128"

// withProxy begins a script of a person who has the proxy.
var withProxy = "export HTTPS_PROXY=" + proxytest.URL(proxyAddress).String() + "\n"

// writeProxyConfig writes /home/proxy.conf, which allows tunnels only to port 443.
var writeProxyConfig = "printf %s '" + proxytest.Config(proxyAddress, ":443") + "' >proxy.conf\n"

// allowOnlyPort is a script for a firewall that rejects all other connections to other machines.
func allowOnlyPort(port int) string {
	return fmt.Sprintf("nft 'table ip firewall { chain out { type filter hook output priority 0; "+
		"oif eth0 tcp flags == syn tcp dport != %d reject with tcp reset; }; }'\n", port)
}

func TestLongARebuilderWithoutDNSJoinsThroughAProxyThatAllowsOnlyPort443(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "gamma")
	one := g.Machines["one"]
	gamma := g.Machines["gamma"]
	one.Run(t, writeProxyConfig+`printf '127.0.0.1 localhost\n127.0.1.1 log.example.org\n' >hosts`)
	one.Mounts = "mount --bind /home/hosts /etc/hosts"
	tinyproxy := one.Command("exec tinyproxy -d -c proxy.conf")
	testkit.Check(t, tinyproxy.Start())
	t.Cleanup(func() {
		_ = tinyproxy.Process.Kill()
		_ = tinyproxy.Wait()
	})
	awaitSuccess(t, one, "ss -ltn | grep -q :3128")
	gamma.Run(t, allowOnlyPort(3128))
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --address log.example.org --dir one")

	refused := func(environment, invitation string, want ...string) {
		t.Helper()
		said := gamma.Run(t, environment+"if reprosign join "+invitation+" --name gamma --dir gamma; then exit 1; fi; test ! -e gamma")
		harness.Expect(t, said, want...)
		if strings.Contains(said, proxytest.Password) {
			t.Errorf("the password is shown:\n%s", said)
		}
	}
	refused(withProxy, "one/invitation.json", "refuses to connect to log.example.org:4222", `"Port 443"`)
	refused(strings.Replace(withProxy, "@", "x@", 1), "one/invitation.json", "no user and password that it accepts")
	harness.Expect(t, gamma.Run(t, withProxy+"NO_PROXY=.example.org reprosign join one/invitation.json --name gamma --dir gamma --dry-run"), "lookup log.example.org")

	harness.Expect(t, gamma.Run(t, withProxy+"! reprosign --config one/config.toml list --nats-url tls://log.example.org:4222 --nats-patience 0s"),
		"refuses to connect", "try --nats-url wss://log.example.org:443")

	// The way over another name gives the bus a new certificate.
	one.Run(t, `cp one/invitation.json outdated.json
reprosign address other.example.org --dir one
reprosign address log.example.org --websocket :443 --dir one`)
	one.Start(t, "reprosign run one softhsm coordinator signer")
	one.Ready(t)
	refused(withProxy, "outdated.json", "not trusted")
	one.Run(t, "reprosign --config one/config.toml invite >invitation.json")
	harness.Expect(t, gamma.Run(t, withProxy+"reprosign join invitation.json --name gamma --dir gamma"), "so it uses wss://log.example.org:443")
	// This machine has the proxy too, which refuses the port that it uses.
	one.Run(t, withProxy+"reprosign --config one/config.toml policy edit --nats-url tls://log.example.org:4222 --add gamma/request.txt --key one/private/admin/example.pem")

	gamma.Start(t, "reprosign run gamma")
	// The bus admits the rebuilder a moment after it has the new policy.
	awaitOutput(t, gamma, "reprosign doctor gamma", "the coordinator answers")
	said := gamma.Run(t, "reprosign doctor gamma -o json || true; grep -rl "+proxytest.Password+" gamma | xargs stat -c '<%a %n>'")
	harness.Expect(t, said, "coordinator answers", "<600 gamma/private/rebuilder/proxy.env>")
	if strings.Count(said, " gamma/") != 1 || strings.Contains(said+g.LogTails(), proxytest.Password) {
		t.Errorf("the password has spread:\n%s\n%s", said, g.LogTails())
	}
}

func TestLongAPublisherReachesABusHostThroughAProxy(t *testing.T) {
	g := harness.NewHosts(t, "one", "bus", "ci")
	one := g.Machines["one"]
	ci := g.Machines["ci"]
	ca := bustest.NewCA(t)
	certificate, key := ca.Issue(t, "bus.example.org")
	for name, file := range map[string]string{"ca.pem": ca.File, "bus.pem": certificate, "bus.key": key} {
		harness.Succeed(t, "", nil, "cp", file, filepath.Join(g.Dir, "home", name))
	}
	one.Run(t, writeProxyConfig+`systemd-run tinyproxy -d -c /home/proxy.conf
reprosign init --name log.example.org --user-id Example --hsm software --address one.example.org --bus tls://bus.example.org:4222 --bus-ca ca.pem
cp /etc/reprosign/invitations/*.json /var/lib/reprosign-sample/* .`)
	g.Machines["bus"].Run(t, "reprosign join bus.json --role bus --name bus.example.org --tls-cert bus.pem --tls-key bus.key")
	awaitSuccess(t, one, "reprosign list")
	ci.Run(t, allowOnlyPort(3128)+"echo 127.0.0.1 localhost >/etc/hosts")
	ci.Run(t, withProxy+"reprosign join publisher.json --role publisher --name ci --dir ci")
	one.Run(t, "reprosign policy edit --add ci/publisher-request.txt --key /etc/reprosign/private/admin/example.pem")
	awaitSuccess(t, ci, withProxy+"reprosign --config ci/config.toml list")
	ci.Run(t, withProxy+"reprosign --config ci/config.toml submit reprosign-sample_1.0.dsc --suite stable --wait --timeout 3m --out dist")
}
