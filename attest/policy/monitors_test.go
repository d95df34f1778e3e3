package policy_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMonitorsNeedFormat4AndNamesAndKeysOfTheirOwn(t *testing.T) {
	p := newPolicy(2, 0, "alpha", "beta")
	good := policy.Monitor{Name: "inner", NATS: nkey("inner")}
	p.Monitors = []policy.Monitor{good}
	if typed, err := policy.ParseYAML(testkit.Must(p.YAML())); err != nil || typed.Format() != 4 || !slices.Equal(typed.Monitors, p.Monitors) {
		t.Errorf("format %d, monitors %v, %v", typed.Format(), typed.Monitors, err)
	}
	for _, p.Monitors = range [][]policy.Monitor{
		{}, {{Name: "inner"}}, {{Name: "a.>", NATS: good.NATS}}, {{Name: "inner", NATS: p.Signers[0].NATS}}, {good, {Name: "inner", NATS: nkey("other")}},
	} {
		if p.Check() == nil {
			t.Errorf("accepted: %v", p.Monitors)
		}
	}
}
