//go:build long

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongAPublisherAndAMonitorJoinWorkAndFollowToANewAddress(t *testing.T) {
	g := harness.NewGuide(t, "one", "two")
	one := g.Machines["one"]
	two := g.Machines["two"]
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --dir ./reprosign --address 192.0.2.1 --public-dashboard")
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	one.Run(t, "reprosign invite monitor >monitor.json")
	two.Run(t, `reprosign join reprosign/invitations/publisher.json --role publisher --name ci --dir ./two
reprosign join monitor.json --role monitor --dashboard http://192.0.2.1:1 --dir ./two`)
	two.Start(t, "reprosign run ./two")
	two.Ready(t) // before it is added
	said := one.Run(t, "reprosign policy edit --add two/publisher-request.txt --add two/monitor-request.txt --key "+firstAdmin)
	harness.Expect(t, said, "Request of ci as publisher", "Request of monitor as monitor", "policy 2 is accepted")

	const ci = "reprosign --config two/config.toml "
	two.Run(t, "timeout 60 sh -c 'until "+ci+"list; do :; done'")
	harness.Expect(t, two.Run(t, ci+"submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable --wait --timeout 3m --out dist"), "signed, verified")
	two.Run(t, ci+"publish ./apt dist/*.deb && test -s apt/dists/stable/InRelease")
	one.Run(t, "reprosign approvals enable --suite stable --files --key "+firstAdmin)
	two.Run(t, "echo image >image.iso && "+ci+"approve image.iso --suite stable --reason test --out a.json --key "+firstAdmin)
	two.Run(t, ci+"sign a.json image.iso")

	one.Interrupt(t)
	two.Interrupt(t)
	moved := one.Run(t, "ip addr add 192.0.2.9/24 dev eth0 && reprosign address 192.0.2.9 --dir ./reprosign")
	harness.Expect(t, moved, "`reprosign join ROLE.json --role ROLE`", "reprosign/invitations;")
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	two.Run(t, "reprosign join reprosign/invitations/monitor.json --role monitor --dir ./two")
	harness.Expect(t, two.Run(t, ci+"list"), "reprosign-sample")
	two.Run(t, `reprosign log monitor --once --config two/monitor.toml
test "$(ls -d two/state/monitor/*/ | wc -l)" = 1`) // it has kept its memory
}
