package coordinator_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// latelyFull is a database that has refused a write for lack of space a moment ago.
type latelyFull struct{ cluster }

func (latelyFull) DiskFull() bool { return true }

func TestADiskThatTheCoordinatorCanMeasureIsNotCalledFullAfterSpaceWasFreed(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	calledFull := func(directories map[string]string) bool {
		s := &fakeInstallation{}
		e := coordinator.NewExaminer(coordinator.ExaminerConfig{
			Trust: testkit.Must(policy.Pin(w.Envelope)), Key: w.Coordinator.VerifierKey, Sequencer: s, Reader: s,
			Bus: cluster{fakeInstallation: s}, Store: latelyFull{cluster{fakeInstallation: s}}, Directories: directories,
		})
		return slices.ContainsFunc(e.Findings(t.Context()), func(f health.Finding) bool { return f.Topic == health.Disk && f.Level == health.Stopped })
	}
	if calledFull(map[string]string{health.DatabaseDisk: t.TempDir()}) {
		t.Error("the disk of a private database is called full, although it has space")
	}
	if !calledFull(nil) {
		t.Error("the full disk of a separate database is not reported")
	}
}
