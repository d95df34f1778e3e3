//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// The installation begins with a policy that expired years ago, and its policy.json is replaced twice.
func TestLongAnExpiredInstallationIsRenewedAndStartsWithEveryPin(t *testing.T) {
	t.Parallel()
	one := harness.NewGuide(t, "one").Machines["one"]
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	const key = " --key reprosign/private/admin/example.pem"
	one.Run(t, `reprosign policy show reprosign/policy.json -o yaml |
		sed -E 's/(issued|valid_from): .*/\1: 2020-01-01T00:00:00Z/; s/(expires|valid_until): .*/\1: 2020-12-01T00:00:00Z/' >first.yaml &&
		reprosign policy sign first.yaml --out first.json`+key)
	restart := func(pinned string) {
		t.Helper()
		one.Interrupt(t)
		one.Run(t, "cp "+pinned+" reprosign/policy.json")
		one.Start(t, "reprosign run ./reprosign")
		one.Ready(t)
	}
	const submit = "reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable --wait --timeout 3m "
	one.Run(t, "cp first.json reprosign/policy.json")
	one.Start(t, "reprosign run ./reprosign")
	doctorFixture{one}.awaitRunOutput(t, "policy 1 expired on")
	harness.Expect(t, one.Run(t, "! "+submit), "expired")
	one.Run(t, "reprosign policy edit --renew"+key)
	harness.Expect(t, one.Run(t, submit), "signed, verified")
	for _, program := range []string{"coordinator", "signer", "rebuilder"} {
		said := one.Run(t, "env -u REPROSIGN_CONFIG reprosign-"+program+" check --config reprosign/"+program+".toml || true")
		harness.Expect(t, said, "policy 2 is the newest")
		if strings.Contains(said, "expired") {
			t.Errorf("check of the %s:\n%s", program, said)
		}
	}
	one.Run(t, "reprosign policy edit --renew"+key+" && reprosign trust export --dir exported")
	restart("exported/trust.json")
	harness.Expect(t, one.Run(t, submit+"--build-options nocheck"), "signed, verified")
	restart("first.json")
	harness.Expect(t, one.Run(t, submit+"--build all"), "signed, verified")
}
