//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongAnOperatorAddsMachinesAsThePageSaysAndKeepsOneVote(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "gamma", "second", "arm")
	one, gamma, arm := g.Machines["one"], g.Machines["gamma"], g.Machines["arm"]
	one.Run(t, `reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 --dir ./reprosign
cp reprosign/invitation.json .`)
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	harness.Expect(t, gamma.Run(t, "reprosign join invitation.json --name gamma --dir ./gamma"), "You join as operator gamma, with a vote of your own")
	harness.Expect(t, one.Run(t, "reprosign policy edit --add gamma/request.txt --key reprosign/private/admin/example.pem"), "operator gamma is new")

	// The first machine of gamma never runs, so the second one must cast its vote.
	_, printed := g.Follow(t, "start/run-a-rebuilder.md#the-same-architecture", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "This machine shares the work and the vote of rebuilder gamma.")

	// The new rebuilder is not ready until the admins have added it, so the blocks run without waiting for that.
	const page = "start/run-a-rebuilder.md#another-architecture"
	join, run, _ := strings.Cut(harness.Block(t, page, "arm"), "\n")
	arm.Run(t, join)
	arm.Start(t, strings.TrimSpace(run))
	harness.Expect(t, one.Run(t, harness.Block(t, page, "one")),
		"Request of gamma-arm64 as a further rebuilder of operator gamma", "Confirm role and checksum with gamma over",
		"operator gamma keeps one vote, which gamma-arm64 (arm64) may now cast", "has only 1 for arm64", "policy 3 is accepted")
	arm.Ready(t)

	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	one.Run(t, "reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable --wait --timeout 3m")
	harness.Expect(t, one.Run(t, "reprosign status reprosign-sample=1.0"), "2 of 2 operators agree")
	arm.Run(t, `if grep -E 'building|task refused' `+arm.Logs[0]+`; then exit 1; fi`)
	one.Run(t, `timeout 60 sh -c 'until reprosign doctor ./reprosign | grep -F "1 of gamma (amd64) and 1 of gamma-arm64 (arm64)"; do sleep 0.5; done'`)
}
