//go:build e2e

package cycle_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// waitingForTheDevice returns a logged release, on which the first two rebuilders have agreed.
func waitingForTheDevice(t *testing.T, h *harness.Installation) (attest.Digest, harness.Built) {
	t.Helper()
	h.Device.Fail(harness.ErrDeviceUnavailable)
	b := harness.Build(t, "1.0", "")
	release := h.Submit(t, h.Request(t, "1.0", nil))
	for _, key := range h.Rebuilders[:2] {
		h.Publish(t, key.Name(), h.Statement(t, release, key, b))
	}
	awaitReason(t, h, release, "device is unavailable")
	return release, b
}

func awaitReason(t *testing.T, h *harness.Installation, release attest.Digest, reason string) *harness.Status {
	t.Helper()
	return h.Await(t, release, "with the reason "+reason, func(s *harness.Status) bool { return strings.Contains(s.Reason, reason) })
}

func nextAttempt(t *testing.T, h *harness.Installation, release attest.Digest) attest.Digest {
	t.Helper()
	return h.Await(t, release, "opened again", func(s *harness.Status) bool { return s.Newest != release }).Newest
}

// adoptPolicy returns when the log and the bus have the next policy.
func adoptPolicy(t *testing.T, h *harness.Installation, change func(*policy.Policy)) {
	t.Helper()
	e := h.Successor(t, change)
	h.SubmitPolicy(t, e)
	h.Use(t, e)
	<-h.Admitted
	h.SubmitPolicy(t, e) // until the coordinator answers on the restarted bus
	harness.Settle(t, h.DSN)
}

func TestE2EAReleaseWhoseCertificateIsRemovedIsSignedByTheNextOne(t *testing.T) {
	t.Parallel()
	next, _ := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{next}, Change: func(p *policy.Policy) { p.Suites[0].Retries = 0 }})
	first, b := waitingForTheDevice(t, h)
	adoptPolicy(t, h, func(p *policy.Policy) { p.Suites[0].Certificates[0].Fingerprint = next.Certificate.Fingerprint() })
	h.Device.Recover()
	second := nextAttempt(t, h, first)
	if s := awaitReason(t, h, first, h.Certificate.Fingerprint()); s.State != bus.StateExpired || s.Final {
		t.Errorf("%s, final %t: %s", s.State, s.Final, s.Reason)
	}
	h.VoteAll(t, second, b)
	wantSignedBy(t, h, second, b, next.Certificate.Fingerprint())
	if found := testkit.Must(h.Reader.ByArtifact(t.Context(), b.Artifacts[0].SHA256)); found != second {
		t.Errorf("its file leads to release %v, want the signed one", found)
	}
	if made := h.Device.Made.Load(); made != 0 {
		t.Errorf("the removed key made %d signatures", made)
	}
}

func TestE2EAReleaseThatRestsOnAStolenVoteIsBuiltAgainAndSigned(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	first, b := waitingForTheDevice(t, h)
	admin, stolen := newAdminClient(t, h), h.Rebuilders[0].VerifierKey.String()
	admin.wantResting(t, stolen, 0, first)
	adoptPolicy(t, h, func(p *policy.Policy) {
		p.Stolen = []policy.Stolen{{Key: p.Rebuilders[0].Key}}
		h.Rebuilders[0] = evidencetest.Ed25519Key(t, "next", h.Rebuilders[0].Name())
		p.Rebuilders[0].Key = h.Rebuilders[0].VerifierKey
	})
	awaitReason(t, h, first, "declares stolen")
	h.Device.Recover()
	second := nextAttempt(t, h, first)
	admin.wantResting(t, stolen, 0) // to withdraw the first attempt would stop the second
	h.VoteAll(t, second, b)
	wantSignedBy(t, h, second, b, h.Certificate.Fingerprint())
	admin.wantResting(t, stolen, 0)
	harness.Settle(t, h.DSN)
	_, m, _ := h.StartMonitor(t)
	if pass, err := m.Once(t.Context()); err != nil || pass.Alarming() {
		t.Errorf("monitor: %v, %+v", err, pass)
	}
}

func TestE2EAReleaseOfAStolenPublisherKeyEndsAndSoDoesTheWait(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	shop := (&harness.Repository{Installation: h, IndexCertificate: h.Certificate}).NewWorkspace(t)
	release, b := waitingForTheDevice(t, h)
	adoptPolicy(t, h, func(p *policy.Policy) {
		p.Stolen = []policy.Stolen{{Key: p.Publishers[0].Key}}
		h.Publisher = evidencetest.Ed25519Key(t, "next", h.Publisher.Name())
		p.Publishers[0].Key = h.Publisher.VerifierKey
	})
	out := shop.Run(t, failure.Refused, "reprosign", "wait", release.String(), "--timeout", "2m")
	if !strings.Contains(out, "declares stolen") || !strings.Contains(out, "has another key now") {
		t.Errorf("the reasons are missing in:\n%s", out)
	}
	h.Device.Recover()
	again := h.Submit(t, h.Request(t, "1.0", b.Artifacts)) // with a claim, it is another request
	h.VoteAll(t, again, b)
	wantSignedBy(t, h, again, b, h.Certificate.Fingerprint())
}

func TestE2ENothingIsSignedWhileTheSignerCannotReadAWithdrawal(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{Witnesses: 2})
	release, _ := waitingForTheDevice(t, a.Installation)
	hello := harness.PackageNamed("hello")
	a.IndexDevice.Fail(harness.ErrDeviceUnavailable)
	index := a.RequestIndex(t, harness.WriteIndex(0, hello))
	a.AwaitReason(t, index, "device is unavailable")
	a.WitnessServers[0].Away.Store(true)
	testkit.Must(a.PublisherConn.Withdraw(t.Context(), fileWithdrawal(t, attest.SHA256([]byte(hello.Content)), a.Admins[0])))
	const reason = "is not in the published log yet; the log is waiting for cosignatures"
	awaitReason(t, a.Installation, release, reason)
	a.AwaitReason(t, index, reason)
	a.Device.Recover()
	a.IndexDevice.Recover()
	a.WitnessServers[0].Away.Store(false)
	a.AwaitIndex(t, index, bus.IndexRefused)
	a.AwaitState(t, release, bus.StateSigned)
}

func TestE2EALoggedReleaseWaitsWhileNoPolicyIsInForce(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	release, _ := waitingForTheDevice(t, h)
	h.SignerAhead.Store(int64(31 * 24 * time.Hour))
	awaitReason(t, h, release, "policy 1 expired")
	for range 3 {
		last := h.Tap.Signs.Load()
		testkit.Eventually(t, "another request to sign", func() bool { return h.Tap.Signs.Load() != last })
	}
	h.Device.Recover()
	h.SignerAhead.Store(0)
	h.AwaitState(t, release, bus.StateSigned)
}

func TestE2EANewSignerSignsWhatAnotherHasDecided(t *testing.T) {
	t.Parallel()
	takeOver := func(t *testing.T, h *harness.Installation, device *harness.Device) {
		t.Helper()
		h.StopSigner()
		h.Signer = evidencetest.P256Key(t, "signer", "signer-2")
		adoptPolicy(t, h, func(p *policy.Policy) {
			added := p.Signers[0]
			added.Key = h.Signer.VerifierKey
			added.NATS = h.Enrol(t, bus.RoleSigner, h.Signer.Name())
			p.Signers = append(p.Signers, added)
		})
		device.Recover()
		h.StartSigner(t)
	}
	t.Run("release", func(t *testing.T) {
		t.Parallel()
		h := harness.Start(t, harness.Options{})
		release, _ := waitingForTheDevice(t, h)
		takeOver(t, h, h.Device)
		h.AwaitState(t, release, bus.StateSigned)
	})
	t.Run("index", func(t *testing.T) {
		t.Parallel()
		a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
		a.IndexDevice.Fail(harness.ErrDeviceUnavailable)
		request := a.RequestIndex(t, harness.WriteIndex(0, harness.PackageNamed("hello")))
		a.AwaitReason(t, request, "device is unavailable")
		takeOver(t, a.Installation, a.IndexDevice)
		a.AwaitIndex(t, request, bus.IndexSigned)
	})
	t.Run("approval", func(t *testing.T) {
		t.Parallel()
		a := newApprovalFixture(t, harness.Options{})
		a.device.Fail(harness.ErrDeviceUnavailable)
		x, state := a.imageApproval(t, "an image")
		id := a.submitApproved(t, a.signedBy(t, x, state, 0, 1))
		a.awaitApproved(t, id, bus.ApprovedWaiting, "device is unavailable")
		takeOver(t, a.Installation, a.device)
		a.awaitApproved(t, id, bus.ApprovedSigned, "")
	})
}
