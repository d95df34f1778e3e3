//go:build long

package e2e_test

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
)

// later returns the next policy with a member that only a later program knows.
func (h *house) later(t *testing.T) *attest.Envelope {
	t.Helper()
	p := h.Policy
	p.Serial, p.Previous = p.Serial+1, h.Envelope.Digest()
	return h.SealLater(t, p, evidencetest.LaterFormat())
}

// storeLater stores and logs a policy as a coordinator does that can read it.
func (h *house) storeLater(t *testing.T, e *attest.Envelope) {
	t.Helper()
	record, err := attest.NewRecord(h.Coordinator.Name(), attest.RecordPolicy, e)
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := record.Seal(h.Coordinator)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := translog.Leaf(sealed, h.Coordinator.VerifierKey)
	if err != nil {
		t.Fatal(err)
	}
	logged := coordinator.Entry{Leaf: leaf, Bodies: map[attest.Digest][]byte{}}
	for digest, body := range map[attest.Digest]*attest.Envelope{translog.BodyDigest(sealed): sealed, e.Digest(): e} {
		if logged.Bodies[digest], err = body.Encode(); err != nil {
			t.Fatal(err)
		}
	}
	if err := h.writer.AddPolicy(t.Context(), 2, e.Digest(), e, logged); err != nil {
		t.Fatal(err)
	}
}

func TestLongACoordinatorEndsWhenALaterOneStoresAPolicyThatItCannotRead(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	h.stopCoordinator()
	c, _, _ := h.newCoordinator(t)
	if err := c.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Run(t.Context()) }()
	h.storeLater(t, h.later(t))
	next := evidencetest.LaterAdvice()
	if err := <-ended; !errors.Is(err, policy.ErrUnreadable) || !strings.Contains(err.Error(), next) {
		t.Errorf("while it ran: %v", err)
	}
	again, _, _ := h.newCoordinator(t)
	if err := again.Prepare(t.Context()); !errors.Is(err, policy.ErrUnreadable) || !strings.Contains(err.Error(), next) {
		t.Errorf("started again: %v", err)
	}
}

func TestLongWhoeverSubmitsAPolicyLearnsThatTheCoordinatorCannotReadIt(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	_, err := h.publisher.Submit(t.Context(), h.Publisher.Name(), bus.SubmitRequest{Policy: h.later(t)})
	if bus.KindOf(err) != bus.KindDenied || !strings.Contains(err.Error(), "nothing has changed; upgrade the coordinators before the policy") {
		t.Errorf("got %v", err)
	}
	release := h.submit(t, h.request(t, "1.0", nil))
	h.voteAll(t, release, build(t, "1.0", ""))
	h.awaitState(t, release, coordinator.Signed)
}
