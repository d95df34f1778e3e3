//go:build long

package guides_test

import (
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/harness"
)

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
