//go:build e2e

package cycle_test

import (
	"errors"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/monitor"
)

// Whoever changes one of the two has to change the other.
func TestE2EMonitorsWaitForTheEvidenceLongerThanCoordinators(t *testing.T) {
	t.Parallel()
	if monitor.DefaultEvidence < 2*coordinator.UnsignedAfter {
		t.Errorf("monitors wait %v, coordinators %v: that is no room for an outage", monitor.DefaultEvidence, coordinator.UnsignedAfter)
	}
}

// One release is withdrawn after its decision, one was seen too late by the
// witnesses, one waits for the device: a stranger can evaluate all three again.
func TestE2EEveryDecisionIsEvaluatedAgainThoughNothingIsSigned(t *testing.T) {
	t.Parallel()
	end := attest.At(time.Now()) + 120
	h := harness.Start(t, harness.Options{Witnesses: 2, Coordinators: 2, UnsignedAfter: time.Nanosecond, Change: func(p *policy.Policy) {
		p.Suites[0].Retries = 0
		for i := range p.Rebuilders {
			p.Rebuilders[i].ValidUntil = end
		}
	}})
	log, m, trust := h.StartMonitor(t)
	h.Device.Fail(harness.ErrDeviceUnavailable)
	releases, builds := h.SubmitSeveral(t, 3)
	waits, withdrawn, late := releases[0], releases[1], releases[2]
	for i, release := range releases[:2] {
		h.VoteAll(t, release, builds[i])
		h.AwaitState(t, release, bus.StateLogged)
	}
	if _, err := h.PublisherConn.Withdraw(t.Context(), withdrawal(t, withdrawn, attest.RoleAdmin, h.Admins[0])); err != nil {
		t.Fatal(err)
	}
	h.AwaitState(t, withdrawn, bus.StateWithdrawn)
	harness.Settle(t, h.DSN)
	for _, w := range h.WitnessServers {
		w.Skew.Store(int64(4 * time.Minute))
	}
	h.VoteAll(t, late, builds[2])
	h.AwaitState(t, late, bus.StateExpired)

	pinned := evidence.Trust{Policy: h.Envelope}
	for what, release := range map[string]attest.Digest{"waits": waits, "withdrawn": withdrawn, "late": late} {
		b := h.EvidenceOf(t, release)
		report, err := evidence.Reevaluate(b, pinned)
		if err != nil || !report.Unsigned() || report.Release != release || len(report.Witnesses) != 2 || (report.TooLate != nil) != (what == "late") {
			t.Errorf("%s: %v, report %+v", what, err, report)
		}
		if _, err := evidence.Verify(b, pinned); errors.Is(err, policy.ErrTooLate) != (what == "late") {
			t.Errorf("%s: verified: %v", what, err)
		}
	}
	report, err := monitor.Verify(t.Context(), log, trust, monitor.VerifyOptions{})
	if err != nil || report.Decisions != 3 || report.Evaluated != 3 || report.Signatures != 0 {
		t.Errorf("log verify: %v, %d of %d decisions evaluated again, %d signatures", err, report.Evaluated, report.Decisions, report.Signatures)
	}
	pass, err := m.Once(t.Context())
	if err != nil || pass.Alarming() {
		t.Errorf("monitor: %v, %+v", err, pass)
	}
}

// The same evidence, with the signatures, takes the place of what was shown without.
func TestE2EEvidenceGrowsWhenTheDeviceIsBack(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{UnsignedAfter: time.Nanosecond})
	h.Device.Fail(harness.ErrDeviceUnavailable)
	release := h.Submit(t, h.Request(t, "1.0", nil))
	b := harness.Build(t, "1.0", "")
	h.VoteAll(t, release, b)
	without := h.EvidenceOf(t, release)
	if len(without.Signatures) != 0 {
		t.Fatalf("%d signatures of a device that is away", len(without.Signatures))
	}
	h.Device.Recover()
	h.AwaitState(t, release, bus.StateSigned)
	with := h.EvidenceOf(t, release)
	if len(with.Signatures) != len(b.Artifacts) || with.Decision.Envelope.Digest() != without.Decision.Envelope.Digest() {
		t.Errorf("%d signatures, want %d on the same decision", len(with.Signatures), len(b.Artifacts))
	}
}
