package cycle_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnAgreedReleaseIsSignedAndItsEvidenceVerifies(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	b := harness.Build(t, "1.0", "")
	release := h.Submit(t, h.Request(t, "1.0", b.Artifacts))
	h.VoteAll(t, release, b)
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{
		Release: release, WaitFor: bus.StateSigned, WaitSeconds: bus.MaxWait, Evidence: true,
	})
	testkit.Check(t, err)
	s := reply.Release
	if s.State != bus.StateSigned || len(s.Artifacts) != len(b.Files) {
		t.Fatalf("got %+v, want signed", s)
	}
	for i, a := range s.Artifacts {
		if a.Artifact != b.Artifacts[i] || len(a.Signatures) != 1 {
			t.Fatalf("artifact %d: %+v", i, a)
		}
		if _, err := openpgp.Verify(h.Certificate, a.Signatures[0].Signature, bytes.NewReader(b.Files[i])); err != nil {
			t.Errorf("signature of %s: %v", a.Name, err)
		}
	}
	bundle, err := evidence.Parse(reply.Evidence)
	testkit.Check(t, err)
	report, err := evidence.Verify(bundle, evidence.Trust{Policy: h.Envelope})
	testkit.Check(t, err)
	if !report.Unwitnessed {
		t.Error("verdict does not say that the log is unwitnessed")
	}
	if made := h.Device.Made.Load(); made != int64(len(b.Files)) {
		t.Errorf("the device made %d signatures for %d artifacts", made, len(b.Files))
	}
}

func TestTheSameRequestIsTheSameRelease(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	r := h.Request(t, "1.0", nil)
	first := h.Submit(t, r)
	if again := h.Submit(t, r); again != first {
		t.Errorf("got release %s, then %s", first.Short(), again.Short())
	}
}

func TestDisagreementIsAConflictAndTheDeviceIsNeverAsked(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	for _, key := range h.Rebuilders {
		h.Publish(t, key.Name(), h.Statement(t, release, key, harness.Build(t, "1.0", key.Name())))
	}
	s := h.AwaitState(t, release, bus.StateConflict)
	if !s.Final || h.Device.Made.Load() != 0 {
		t.Errorf("final %v, %d signatures made", s.Final, h.Device.Made.Load())
	}
	if s.Reason == "" {
		t.Error("conflict without a reason")
	}
}

func TestArtifactsOtherThanTheClaimAreAConflict(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	release := h.Submit(t, h.Request(t, "1.0", harness.Build(t, "1.0", "the candidate").Artifacts))
	h.VoteAll(t, release, harness.Build(t, "1.0", "what everybody builds"))
	h.AwaitState(t, release, bus.StateConflict)
}

func TestInfraErrorsOpenTheNextAttempt(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{RetryAfter: time.Second})
	r := h.Request(t, "1.0", nil)
	first := h.Submit(t, r)
	b := harness.Build(t, "1.0", "")
	for _, key := range h.Rebuilders[:2] {
		h.Publish(t, key.Name(), h.Statement(t, first, key, b, harness.Failed(attest.InfraError, harness.SourceDigest(t, r))))
	}
	s := h.Await(t, first, "superseded", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	if s.Final {
		t.Error("an expired attempt with a successor is called final")
	}
	h.VoteAll(t, s.Newest, b)
	if s := h.AwaitState(t, s.Newest, bus.StateSigned); s.Attempt != 2 {
		t.Errorf("attempt %d was signed, want 2", s.Attempt)
	}
}

// Its signatures would have a time at which clients do not accept them yet.
func TestAReleaseIsNotDecidedInTheFuture(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	h.SignerAhead.Store(int64(8 * time.Minute))
	b := harness.Build(t, "1.0", "")
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, b)
	h.Await(t, release, "a word about the clock", func(s *bus.ReleaseStatus) bool { return strings.Contains(s.Reason, "the signer's clock") })
	h.SignerAhead.Store(0)
	h.AwaitState(t, release, bus.StateSigned)
}
