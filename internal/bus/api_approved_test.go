package bus_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestARequestAboutAnApprovalHoldsExactlyOneThing(t *testing.T) {
	t.Parallel()
	ctx, e, d := t.Context(), envelope(t, "any"), digestOf("any")
	for name, got := range map[string]*bus.Error{
		"a submission without approval":  bus.WithdrawRequest{Approved: &bus.ApprovedSubmission{}}.Dispatch(ctx, naming{}).Error,
		"a submission with a withdrawal": bus.WithdrawRequest{Approved: &bus.ApprovedSubmission{Approval: e}, Withdrawal: e}.Dispatch(ctx, naming{}).Error,
		"a status of two things":         bus.StatusRequest{Approved: d, Index: d}.Dispatch(ctx, naming{}).Error,
		"an empty task":                  bus.SignRequest{Approved: &bus.ApprovedTask{}}.Dispatch(ctx, namingSigner{}).Error,
		"a task to decide and to sign":   bus.SignRequest{Approved: &bus.ApprovedTask{Approval: e, Decision: e}}.Dispatch(ctx, namingSigner{}).Error,
		"a task with an index":           bus.SignRequest{Approved: &bus.ApprovedTask{Approval: e}, Index: &bus.IndexTask{Request: e}}.Dispatch(ctx, namingSigner{}).Error,
	} {
		if got == nil || got.Kind != bus.KindInvalid {
			t.Errorf("%s: got %v, expected it invalid", name, got)
		}
	}
}

// refusingLater is a coordinator at which an approval waits, and is then refused.
type refusingLater struct {
	naming

	asked atomic.Int64
}

func (r *refusingLater) ApprovedStatus(context.Context, attest.Digest, int) (*bus.ApprovedStatus, *bus.Error) {
	switch r.asked.Add(1) {
	case 1:
		return &bus.ApprovedStatus{State: bus.ApprovedWaiting, Reason: "waits for witnesses"}, nil
	case 2:
		return nil, bus.Errorf(bus.KindUnavailable, "the database is unavailable")
	}
	return &bus.ApprovedStatus{State: bus.ApprovedRefused, Reason: "withdrawn"}, nil
}

func TestAnApprovalIsAwaitedUntilItsEndAndARefusedOneHasNoEvidence(t *testing.T) {
	t.Parallel()
	h, ctx, d := startTestBus(t), timeoutContext(t), digestOf("any")
	c, p := h.Connect(t, one), h.Connect(t, press)
	run(t, func(ctx context.Context) error { return c.ServeAPI(ctx, &refusingLater{}) })
	if status, err := p.AwaitApproved(ctx, d); err != nil || status.Reason != "withdrawn" {
		t.Fatalf("got %+v, %v, expected the refusal", status, err)
	}
	if evidence, err := p.ApprovedEvidence(ctx, d); err != nil || evidence != nil {
		t.Errorf("got %q, %v, expected no evidence", evidence, err)
	}
}
