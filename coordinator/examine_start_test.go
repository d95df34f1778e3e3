package coordinator_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// busWithSigner is a bus on which a signer answers only while it runs.
type busWithSigner struct {
	cluster

	runs bool
}

func (b *busWithSigner) SignerHealth(context.Context) (bus.Health, error) {
	if !b.runs {
		return bus.Health{}, errors.New("no responders")
	}
	return bus.Health{}, nil
}

// startExaminer returns the bus of a new examiner, and a function that reports whether it raises an alarm about the signer.
func startExaminer(t *testing.T) (b *busWithSigner, alarms func() bool) {
	t.Helper()
	s := &fakeInstallation{reports: map[string]health.Report{}, seen: map[string]time.Time{}}
	w := evidencetest.New(t, evidencetest.Options{})
	b = &busWithSigner{cluster: cluster{fakeInstallation: s}}
	e := coordinator.NewExaminer(coordinator.ExaminerConfig{
		Trust: testkit.Must(policy.Pin(w.Envelope)), Key: w.Coordinator.VerifierKey, Sequencer: s, Reader: s, Bus: b, Store: cluster{fakeInstallation: s},
	})
	return b, func() bool {
		return slices.ContainsFunc(e.Findings(t.Context()), func(f health.Finding) bool {
			return f.Topic == health.Signer && f.Level.AtLeast(health.Warning)
		})
	}
}

func TestASignerHasTimeToConnectAfterTheCoordinatorStarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, alarms := startExaminer(t)
		if alarms() {
			t.Error("there is an alarm just after the start")
		}
		<-time.After(health.SilentAfter) // synctest simulates the clock.
		if !alarms() {
			t.Error("there is no alarm about a signer that never came")
		}
	})
}

func TestASignerThatStopsSoonAfterTheStartIsReportedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, alarms := startExaminer(t)
		b.runs = true
		if alarms() {
			t.Error("there is an alarm about a signer that answers")
		}
		b.runs = false
		<-time.After(time.Second) // synctest simulates the clock.
		if !alarms() {
			t.Error("there is no alarm")
		}
	})
}
