//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongSubmittingAgainEndsTheWarningAfterAnOperatorJoins(t *testing.T) {
	t.Parallel()
	const submit = "reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable --wait --timeout 2m"
	g := harness.NewGuide(t, "one", "gamma")
	one := g.Machines["one"]
	one.Run(t, "reprosign init --snapshots none --name log.example.org --user-id Example --hsm software --repository apt --rule all --address 192.0.2.1 --dir ./reprosign")
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	one.Run(t, submit+" --out dist\nreprosign publish ./apt dist/*.deb")

	harness.Expect(t, addGamma(t, g, ""), "will refuse the packages of suite stable that fewer than 2 operators built")
	for range 2 {
		harness.Expect(t, one.Run(t, "reprosign publish ./apt"), "refuse 1 package of index apt: reprosign-sample_1.0_all.deb.")
	}

	one.Run(t, submit+" --again")
	if printed := one.Run(t, "reprosign publish ./apt"); strings.Contains(printed, "refuse") {
		t.Errorf("the warning stays:\n%s", printed)
	}
	one.Run(t, `file=dist/reprosign-sample_1.0_all.deb
sum=$(sha256sum $file | cut -c-64)
reprosign verify $file apt/reprosign/stable/*/$sum.json --trust apt/reprosign/stable/trust.json --operators 2`)
}
