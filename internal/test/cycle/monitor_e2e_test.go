//go:build e2e

package cycle_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
)

func TestE2EAMonitorFindsNothingWrongWithTheInstallationButWhatIsDoneInSecret(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Witnesses: 3})
	log, m, trust := h.StartMonitor(t)
	look := func() monitor.Pass {
		t.Helper()
		pass, err := m.Once(t.Context())
		testkit.Check(t, err)
		return pass
	}
	verified := func(want int64) {
		t.Helper()
		testkit.Eventually(t, "all signatures are in the published log", func() bool {
			report, err := monitor.Verify(t.Context(), log, trust, monitor.VerifyOptions{})
			if err != nil {
				t.Fatalf("log verify: %v, findings %v", err, report.Findings)
			}
			return report.Signatures == want && report.Evaluated == report.Decisions && !report.Unwitnessed
		})
	}
	if pass := look(); pass.Alarming() {
		t.Errorf("before the first release: %+v", pass)
	}
	releases, builds := h.SubmitSeveral(t, 2)
	for i, release := range releases {
		h.VoteAll(t, release, builds[i])
	}
	h.WantAllSigned(t, releases, builds)
	verified(h.Device.Made.Load())
	if pass := look(); pass.Alarming() {
		t.Errorf("after two releases: %+v", pass)
	}

	// An operator says something else afterwards; somebody uses the device in secret.
	h.Publish(t, "rebuilder-1", h.Statement(t, releases[0], h.Rebuilders[0], harness.Build(t, "1.0", "another")))
	if _, err := h.Device.Sign(t.Context(), make([]byte, 64)); err != nil {
		t.Fatal(err)
	}
	raised := map[monitor.Kind]int{}
	testkit.Eventually(t, "both are alarms", func() bool {
		for _, a := range look().Raised {
			raised[a.Kind]++
		}
		return raised[monitor.Equivocation] > 0 && raised[monitor.DeviceCount] > 0
	})
	if len(raised) != 2 || raised[monitor.Equivocation] != 1 || raised[monitor.DeviceCount] != 1 {
		t.Errorf("raised %v, want one of each", raised)
	}
	h.AwaitState(t, releases[1], bus.StateSigned)
	if pass := look(); pass.Alarming() {
		t.Errorf("told already: %+v", pass)
	}
}
