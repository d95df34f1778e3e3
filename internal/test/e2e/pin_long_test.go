//go:build long

package e2e_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// pin restarts coordinator and signer with another pinned policy. The signer reads the log again.
func (h *house) pin(t *testing.T, e *attest.Envelope) {
	t.Helper()
	h.stopSigner()
	h.stopCoordinator()
	h.pinned = e
	h.startCoordinator(t)
	h.startSigner(t)
	h.eventually(t, "the coordinator's start", func() bool {
		_, err := h.publisher.Policies(t.Context(), bus.PolicyRequest{})
		return err == nil
	})
}

func TestLongAnOldExemptionCountsUnderALaterPin(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexAll, houseOptions{})
	hello, now := packageNamed("hello"), attest.At(time.Now())
	approval := evidencetest.Exempt(t, a.Admins, now, now.Add(time.Hour), attest.SHA256([]byte(hello.Content)))
	if _, err := a.publisher.Withdraw(t.Context(), bus.WithdrawRequest{Approval: approval}); err != nil {
		t.Fatal(err)
	}
	a.eventually(t, "exemption in the log", func() bool {
		_, err := a.reader.Body(t.Context(), approval.Digest())
		return err == nil
	})
	a.awaitIndex(t, a.requestIndex(t, written(0, hello)), bus.IndexSigned)

	// One of the two admins who signed the exemption is replaced.
	newcomer := evidencetest.Ed25519Key(t, "admin", "admin-3")
	second := a.successor(t, func(p *policy.Policy) { p.Admins.Keys[1] = newcomer.VerifierKey })
	if err := second.AddSignature(newcomer); err != nil {
		t.Fatal(err)
	}
	a.pin(t, second)
	a.Use(t, second)
	unchanged := written(1, hello)
	s := a.awaitIndex(t, a.requestIndex(t, unchanged), bus.IndexSigned)
	if a.wantSigned(t, unchanged, s); s.Verdict.Exempt != 1 {
		t.Errorf("verdict %+v, want the package exempt", s.Verdict)
	}
}

func TestLongReleasesUnderWayAreSignedAfterALaterPolicyIsPinned(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{change: func(p *policy.Policy) { p.Suites[0].Retries = 0 }})
	h.device.fail(errAway)
	decided, open := h.submit(t, h.request(t, "1.0", nil)), h.submit(t, h.request(t, "2.0", nil))
	h.voteAll(t, decided, build(t, "1.0", ""))
	h.await(t, decided, "waiting for the device", func(s *bus.ReleaseStatus) bool { return strings.Contains(s.Reason, "device is unavailable") })

	second := h.successor(t, func(*policy.Policy) {})
	h.pin(t, second)
	h.Use(t, second)
	h.device.recover()
	again := h.await(t, open, "opened again after its last attempt", func(s *bus.ReleaseStatus) bool { return s.Newest != open }).Newest
	b := build(t, "2.0", "")
	h.voteAll(t, again, b)
	h.awaitState(t, decided, coordinator.Signed)
	h.awaitState(t, again, coordinator.Signed)
	reply, err := h.publisher.Status(t.Context(), bus.StatusRequest{Release: again, Evidence: true})
	if err != nil {
		t.Fatal(err)
	}
	h.verify(t, reply.Evidence, b)
}

func TestLongACoordinatorLogsThePoliciesOfItsPinnedFileAndLeavesNoGap(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	first, same := h.Envelope, func(*policy.Policy) {}
	rival := h.successor(t, func(p *policy.Policy) { p.Publishers[0].Quota++ })
	second := h.successor(t, same)
	h.Use(t, second)
	third := h.successor(t, same)
	if _, err := h.publisher.SubmitPolicy(t.Context(), h.Publisher.Name(), third); bus.KindOf(err) != bus.KindDenied {
		t.Errorf("submitting policy 3 before policy 2: %v", err)
	}
	h.stopCoordinator()
	prepare := func(pinned *attest.Envelope, history ...*attest.Envelope) error {
		h.pinned = pinned
		trust := h.trust(t)
		if err := trust.Trace(policy.Among(history)); err != nil {
			t.Fatal(err)
		}
		conn := h.connect(t, bus.Identity{Role: bus.RoleCoordinator, Name: h.Coordinator.Name()})
		c, err := coordinator.New(coordinator.Config{Store: h.writer, Reader: h.reader, Bus: conn, Trust: trust, Key: h.Coordinator})
		if err != nil {
			t.Fatal(err)
		}
		return c.Prepare(t.Context())
	}
	if err := prepare(third); err == nil || !strings.Contains(err.Error(), "submit them in order") {
		t.Errorf("policy 3 alone: %v", err)
	}
	if err := prepare(third, first, second); err != nil {
		t.Fatal(err)
	}
	if stored, err := h.writer.Policies(t.Context(), 0); err != nil || len(stored) != 3 {
		t.Errorf("%d policies are stored, %v", len(stored), err)
	}
	if err := prepare(rival); err == nil || !strings.Contains(err.Error(), "pin the newest trust.json") {
		t.Errorf("a fork: %v", err)
	}
	if err := prepare(first); err != nil {
		t.Errorf("the first policy again: %v", err)
	}
}

// The installation begins with a policy that expired years ago, and its policy.json is replaced twice.
func TestLongAnExpiredInstallationIsRenewedAndStartsWithEveryPin(t *testing.T) {
	one := newGuide(t, "one").machines["one"]
	one.run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	one.env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	const key = " --key reprosign/private/admin/example.pem"
	one.run(t, `reprosign policy show reprosign/policy.json -o yaml |
		sed -E 's/(issued|valid_from): .*/\1: 2020-01-01T00:00:00Z/; s/(expires|valid_until): .*/\1: 2020-12-01T00:00:00Z/' >first.yaml &&
		reprosign policy sign first.yaml --out first.json`+key)
	restart := func(pinned string) {
		t.Helper()
		one.interrupt(t)
		one.run(t, "cp "+pinned+" reprosign/policy.json")
		one.start(t, "reprosign run ./reprosign")
		one.ready(t)
	}
	const submit = "reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable --wait --timeout 3m "
	one.run(t, "cp first.json reprosign/policy.json")
	one.start(t, "reprosign run ./reprosign")
	examined{one}.runSays(t, "policy 1 expired on")
	expect(t, one.run(t, "! "+submit), "expired")
	one.run(t, "reprosign policy edit --renew"+key)
	expect(t, one.run(t, submit), "signed, verified")
	for _, program := range []string{"coordinator", "signer", "rebuilder"} {
		said := one.run(t, "env -u REPROSIGN_CONFIG reprosign-"+program+" check --config reprosign/"+program+".toml || true")
		if expect(t, said, "policy 2 is the newest"); strings.Contains(said, "expired") {
			t.Errorf("check of the %s:\n%s", program, said)
		}
	}
	one.run(t, "reprosign policy edit --renew"+key+" && reprosign trust export --dir exported")
	restart("exported/trust.json")
	expect(t, one.run(t, submit+"--build-options nocheck"), "signed, verified")
	restart("first.json")
	expect(t, one.run(t, submit+"--build all"), "signed, verified")
}
