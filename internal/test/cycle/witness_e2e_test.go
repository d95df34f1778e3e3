//go:build e2e

package cycle_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The keys of the rebuilders end in two minutes. Coordinator and signer have
// time enough; but the witnesses say that it is four minutes later.
func TestE2EADecisionThatItsWitnessesSawTooLateExpiresAndIsTriedAgain(t *testing.T) {
	t.Parallel()
	end := attest.At(time.Now()) + 120
	h := harness.Start(t, harness.Options{Witnesses: 2, Change: func(p *policy.Policy) {
		p.Suites[0].Retries = 1
		for i := range p.Rebuilders {
			p.Rebuilders[i].ValidUntil = end
		}
	}})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	harness.Settle(t, h.DSN)
	for _, w := range h.WitnessServers {
		w.Skew.Store(int64(4 * time.Minute))
	}
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	s := h.AwaitState(t, release, bus.StateExpired)
	if !strings.Contains(s.Reason, policy.ErrTooLate.Error()) {
		t.Errorf("reason is %q", s.Reason)
	}
	if s.Newest == release || s.Final {
		h.Await(t, release, "tried again", func(s *bus.ReleaseStatus) bool { return s.Newest != release })
	}
	if h.Device.Made.Load() != 0 {
		t.Error("the device signed on a decision that came too late")
	}
	// The decision is in the log, and does not count.
	_, note, err := h.Writer.Checkpoint(t.Context())
	testkit.Check(t, err)
	if _, _, err := translog.WitnessesOf(h.Policy.Witnesses).Time(note); err != nil {
		t.Error(err)
	}
}

// The second attempt is carried by keys that last. It has the same bytes as the
// first decision, which is in the log and came too late.
func TestE2EAfterADecisionThatCameTooLateTheNextAttemptIsSigned(t *testing.T) {
	t.Parallel()
	const short, threshold = 3, 4
	end := attest.At(time.Now()) + 120
	h := harness.Start(t, harness.Options{Rebuilders: 7, Threshold: threshold, Witnesses: 2, Change: func(p *policy.Policy) {
		for i := range short {
			p.Rebuilders[i].ValidUntil = end
		}
	}})
	r := h.Request(t, "1.0", nil)
	b := harness.Build(t, "1.0", "")
	vote := func(release attest.Digest, built []attest.SigningKey) {
		for _, key := range h.Rebuilders {
			if slices.ContainsFunc(built, func(k attest.SigningKey) bool { return k.Name() == key.Name() }) {
				h.Publish(t, key.Name(), h.Statement(t, release, key, b))
			} else {
				h.Publish(t, key.Name(), h.Statement(t, release, key, b, harness.Failed(attest.InfraError, harness.SourceDigest(t, r))))
			}
		}
	}
	first := h.Submit(t, r)
	harness.Settle(t, h.DSN)
	for _, w := range h.WitnessServers {
		w.Skew.Store(int64(4 * time.Minute))
	}
	vote(first, h.Rebuilders[:threshold]) // three of them with keys that end
	h.AwaitState(t, first, bus.StateExpired)
	s := h.Await(t, first, "tried again", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	vote(s.Newest, h.Rebuilders[short:])
	h.AwaitState(t, s.Newest, bus.StateSigned)
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: s.Newest, Evidence: true})
	testkit.Check(t, err)
	bundle, err := evidence.Parse(reply.Evidence)
	testkit.Check(t, err)
	if _, err := evidence.Verify(bundle, evidence.Trust{Policy: h.Envelope}); err != nil {
		t.Error(err)
	}
}
