//go:build e2e

package cycle_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pinPolicy restarts coordinator and signer with another pinned policy. The signer reads the log again.
func pinPolicy(t *testing.T, h *harness.Installation, e *attest.Envelope) {
	t.Helper()
	h.StopSigner()
	h.StopCoordinator()
	h.Pinned = e
	h.StartCoordinator(t)
	h.StartSigner(t)
	testkit.Eventually(t, "the coordinator's start", func() bool {
		_, err := h.PublisherConn.Policies(t.Context(), bus.PolicyRequest{})
		return err == nil
	})
}

func TestE2EAnOldExemptionCountsUnderALaterPin(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexAll, harness.Options{})
	hello, now := harness.PackageNamed("hello"), attest.At(time.Now())
	approval := evidencetest.Exempt(t, a.Admins, now, now.Add(time.Hour), attest.SHA256([]byte(hello.Content)))
	if _, err := a.PublisherConn.Withdraw(t.Context(), bus.WithdrawRequest{Approval: approval}); err != nil {
		t.Fatal(err)
	}
	a.WantLogged(t, approval.Digest())
	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(0, hello)), bus.IndexSigned)

	// One of the two admins who signed the exemption is replaced.
	newcomer := evidencetest.Ed25519Key(t, "admin", "admin-3")
	second := a.Successor(t, func(p *policy.Policy) { p.Admins.Keys[1] = newcomer.VerifierKey })
	testkit.Check(t, second.AddSignature(newcomer))
	pinPolicy(t, a.Installation, second)
	a.Use(t, second)
	unchanged := harness.WriteIndex(1, hello)
	s := a.AwaitIndex(t, a.RequestIndex(t, unchanged), bus.IndexSigned)
	a.WantSigned(t, unchanged, s)
	if s.Verdict.Exempt != 1 {
		t.Errorf("verdict %+v, want the package exempt", s.Verdict)
	}
}

func TestE2EReleasesUnderWayAreSignedAfterALaterPolicyIsPinned(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].Retries = 0 }})
	h.Device.Fail(harness.ErrDeviceUnavailable)
	decided, open := h.Submit(t, h.Request(t, "1.0", nil)), h.Submit(t, h.Request(t, "2.0", nil))
	h.VoteAll(t, decided, harness.Build(t, "1.0", ""))
	h.Await(t, decided, "waiting for the device", func(s *bus.ReleaseStatus) bool { return strings.Contains(s.Reason, "device is unavailable") })

	second := h.Successor(t, func(*policy.Policy) {})
	pinPolicy(t, h, second)
	h.Use(t, second)
	h.Device.Recover()
	again := h.Await(t, open, "opened again after its last attempt", func(s *bus.ReleaseStatus) bool { return s.Newest != open }).Newest
	b := harness.Build(t, "2.0", "")
	h.VoteAll(t, again, b)
	h.AwaitState(t, decided, bus.StateSigned)
	h.AwaitState(t, again, bus.StateSigned)
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: again, Evidence: true})
	testkit.Check(t, err)
	h.Verify(t, reply.Evidence, b)
}

func TestE2EACoordinatorLogsThePoliciesOfItsPinnedFileAndLeavesNoGap(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	first, same := h.Envelope, func(*policy.Policy) {}
	rival := h.Successor(t, func(p *policy.Policy) { p.Publishers[0].Quota++ })
	second := h.Successor(t, same)
	h.Use(t, second)
	third := h.Successor(t, same)
	if _, err := h.PublisherConn.SubmitPolicy(t.Context(), h.Publisher.Name(), third); bus.KindOf(err) != bus.KindDenied {
		t.Errorf("submitting policy 3 before policy 2: %v", err)
	}
	h.StopCoordinator()
	prepare := func(pinned *attest.Envelope, history ...*attest.Envelope) error {
		h.Pinned = pinned
		trust := h.Trust(t)
		testkit.Check(t, trust.Trace(policy.Among(history)))
		conn := h.Connect(t, bus.Identity{Role: bus.RoleCoordinator, Name: h.Coordinator.Name()})
		c, err := coordinator.New(coordinator.Config{Store: h.Writer, Reader: h.Reader, Bus: conn, Trust: trust, Key: h.Coordinator})
		testkit.Check(t, err)
		return c.Prepare(t.Context())
	}
	if err := prepare(third); err == nil || !strings.Contains(err.Error(), "submit them in order") {
		t.Errorf("policy 3 alone: %v", err)
	}
	testkit.Check(t, prepare(third, first, second))
	if stored, err := h.Writer.Policies(t.Context(), 0); err != nil || len(stored) != 3 {
		t.Errorf("%d policies are stored, %v", len(stored), err)
	}
	if err := prepare(rival); err == nil || !strings.Contains(err.Error(), "pin the newest trust.json") {
		t.Errorf("a fork: %v", err)
	}
	if err := prepare(first); err != nil {
		t.Errorf("the first policy again: %v", err)
	}
}
