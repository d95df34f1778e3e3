//go:build e2e

package cycle_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// laterPolicy returns the next policy with a member that only a later program knows.
func laterPolicy(t *testing.T, h *harness.Installation) *attest.Envelope {
	t.Helper()
	p := h.Policy
	p.Serial, p.Previous = p.Serial+1, h.Envelope.Digest()
	return h.SealLater(t, p, evidencetest.LaterFormat())
}

// storeLater stores and logs a policy as a coordinator does that can read it.
func storeLater(t *testing.T, h *harness.Installation, e *attest.Envelope) {
	t.Helper()
	record, err := attest.NewRecord(h.Coordinator.Name(), attest.RecordPolicy, e)
	testkit.Check(t, err)
	sealed, err := record.Seal(h.Coordinator)
	testkit.Check(t, err)
	leaf, err := translog.Leaf(sealed, h.Coordinator.VerifierKey)
	testkit.Check(t, err)
	logged := coordinator.Entry{Leaf: leaf, Bodies: map[attest.Digest][]byte{}}
	for digest, body := range map[attest.Digest]*attest.Envelope{translog.BodyDigest(sealed): sealed, e.Digest(): e} {
		if logged.Bodies[digest], err = body.Encode(); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Check(t, h.Writer.AddPolicy(t.Context(), 2, e.Digest(), e, logged))
}

func TestE2EACoordinatorEndsWhenALaterOneStoresAPolicyThatItCannotRead(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	h.StopCoordinator()
	c, _, _ := h.NewCoordinator(t)
	testkit.Check(t, c.Prepare(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- c.Run(t.Context()) }()
	storeLater(t, h, laterPolicy(t, h))
	next := evidencetest.LaterAdvice()
	if err := <-ended; !errors.Is(err, policy.ErrUnreadable) || !strings.Contains(err.Error(), next) {
		t.Errorf("while it ran: %v", err)
	}
	again, _, _ := h.NewCoordinator(t)
	if err := again.Prepare(t.Context()); !errors.Is(err, policy.ErrUnreadable) || !strings.Contains(err.Error(), next) {
		t.Errorf("started again: %v", err)
	}
}

func TestE2EWhoeverSubmitsAPolicyLearnsThatTheCoordinatorCannotReadIt(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	_, err := h.PublisherConn.Submit(t.Context(), h.Publisher.Name(), bus.SubmitRequest{Policy: laterPolicy(t, h)})
	if bus.KindOf(err) != bus.KindDenied || !strings.Contains(err.Error(), "nothing has changed; upgrade the coordinators before the policy") {
		t.Errorf("got %v", err)
	}
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	h.AwaitState(t, release, bus.StateSigned)
}
