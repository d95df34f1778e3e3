package monitor_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

func TestASecondSpellingIsAnAlarmUnlessAnEarlierSignerCouldHaveDecidedIt(t *testing.T) {
	t.Parallel()
	for _, isFormat5 := range []bool{false, true} {
		l := monitortest.New(t, evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) { p.Suites[0].SettleFromQuorum = isFormat5 }}))
		for _, name := range []string{"hello@1.0@amd64@tool.bin", "tool.bin"} {
			l.OpenVersion(t, evidencetest.Suite, "hello", "1.0", 1).Decide(t, l.World, evidencetest.File(t, name, "content of "+name))
		}
		l.Publish(t)
		raised := newMonitorFixture(t, l, nil).runPass(t).Raised
		if slices.Contains(kinds(raised), monitor.NameTwice) != isFormat5 {
			t.Errorf("policy of format 5: %t; raised %v", isFormat5, raised)
		}
	}
}
