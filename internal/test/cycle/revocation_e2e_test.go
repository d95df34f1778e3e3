//go:build e2e

package cycle_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ENothingIsSignedFromTheMomentThatACoordinatorHasARevocation(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Witnesses: 2})
	release, _ := waitingForTheDevice(t, h)
	otherSigner := h.Connect(t, bus.Identity{Role: bus.RoleSigner, Name: h.Signer.Name()})
	revocation := bus.Revocation{Certificate: h.Certificate.Binary(), Signature: evidencetest.Revoke(t, h.Certificate, h.Device.Private)}

	h.WitnessServers[0].Away.Store(true)
	testkit.Check(t, otherSigner.LogRevocation(t.Context(), revocation))
	testkit.Check(t, otherSigner.LogRevocation(t.Context(), revocation))
	awaitReason(t, h, release, "is not in the published log yet")
	h.Device.Recover()
	h.WitnessServers[0].Away.Store(false)
	awaitReason(t, h, release, "is revoked")

	if n := h.Device.Made.Load(); n != 0 {
		t.Errorf("the device has made %d signatures, want 0", n)
	}
	if n := strings.Count(h.Page(t, "/log"), h.Certificate.Fingerprint()+" was revoked"); n != 1 {
		t.Errorf("the log has the revocation %d times, want 1", n)
	}
}

func TestE2EACoordinatorLogsNoRevocationByAnotherKey(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	other, device := harness.AnotherCertificate(t)
	forged := bus.Revocation{Certificate: h.Certificate.Binary(), Signature: evidencetest.Revoke(t, other.Certificate, device.Private)}
	err := h.Connect(t, bus.Identity{Role: bus.RoleSigner, Name: h.Signer.Name()}).LogRevocation(t.Context(), forged)
	if bus.KindOf(err) != bus.KindInvalid {
		t.Errorf("got %v, want a refusal as invalid", err)
	}
}
