//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongTheLogsKeyIsChangedTwiceAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one")
	one := g.Machines["one"]
	const dir = "/home/reprosign"
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir "+dir+"\ncp reprosign/policy.json policy-1.json")
	one.Env = []string{"REPROSIGN_CONFIG=" + dir + "/config.toml"}
	one.Start(t, "reprosign run "+dir)

	// The second change works only if the last step has cleaned up after the first change.
	for _, version := range []string{"1.1", "1.2"} {
		_, printed := g.Follow(t, "operate/next-log.md", func(*harness.Machine, string) {})
		harness.Expect(t, printed, "it continues the last checkpoint under the old key")
		if strings.Contains(one.Run(t, "cat reprosign/coordinator.toml"), "next.pem") {
			t.Error("the coordinator's configuration still names next.pem")
		}
		one.Run(t, "cmp next.pem reprosign/private/coordinator/log.pem")
		one.In(t, dir, "release "+version+"\nreprosign log verify http://127.0.0.1:8080 --trust $D/policy.json")
		one.Run(t, "mv policy-2.json policy-1.json\nrm -r next.pem policy-2.yaml log-2027")
	}
}
