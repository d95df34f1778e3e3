package coordinator_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

type siteAfterTheft struct{ *fakeInstallation }

func (siteAfterTheft) Counts(context.Context) (map[string]map[bus.State]int, error) {
	return map[string]map[bus.State]int{"stable": {bus.StateStolen: 2, bus.StateSigned: 5}}, nil
}

func TestDoctorWarnsOfReleasesThatNeededAStolenKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _ := newFakeInstallation(t)
		w := evidencetest.New(t, evidencetest.Options{})
		e := coordinator.NewExaminer(coordinator.ExaminerConfig{
			Trust: testkit.Must(policy.Pin(w.Envelope)), Key: w.Coordinator.VerifierKey, Sequencer: s, Reader: siteAfterTheft{s},
			Bus: cluster{fakeInstallation: s}, Store: cluster{fakeInstallation: s},
		})
		findings := e.Findings(t.Context())
		warns := func(f health.Finding) bool {
			return f.Level == health.Warning && strings.Contains(f.Text, "2 releases needed a key that is declared stolen")
		}
		if !slices.ContainsFunc(findings, warns) {
			t.Errorf("no warning among %+v", findings)
		}
	})
}
