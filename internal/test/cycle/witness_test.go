package cycle_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAWitnessedReleaseIsSignedAndItsEvidenceNamesTheWitnesses(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Witnesses: 3})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	h.AwaitState(t, release, bus.StateSigned)
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Evidence: true})
	testkit.Check(t, err)
	bundle, err := evidence.Parse(reply.Evidence)
	testkit.Check(t, err)
	report, err := evidence.Verify(bundle, evidence.Trust{Policy: h.Envelope})
	testkit.Check(t, err)
	if report.Unwitnessed || len(report.Witnesses) < 2 {
		t.Errorf("unwitnessed %v, witnesses %v", report.Unwitnessed, report.Witnesses)
	}
}

func TestADecisionWaitsForItsWitnessesAndSaysForWhom(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Witnesses: 3})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	harness.Settle(t, h.DSN)
	h.WitnessServers[1].Away.Store(true)
	h.WitnessServers[2].Away.Store(true)
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	s := h.Await(t, release, "waiting for its witnesses", func(s *bus.ReleaseStatus) bool {
		return s.State == bus.StateAgreed && strings.Contains(s.Reason, h.WitnessServers[1].Name+" unreachable")
	})
	if !strings.HasPrefix(s.Reason, "decided, waiting for cosignatures: ") || !strings.Contains(s.Reason, " of 2 witnesses, ") {
		t.Errorf("reason is %q", s.Reason)
	}
	if h.Device.Made.Load() != 0 {
		t.Error("the device signed what no witness saw")
	}
	h.WitnessServers[1].Away.Store(false) // one of them comes back
	h.AwaitState(t, release, bus.StateSigned)
}
