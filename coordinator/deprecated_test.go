package coordinator

import (
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestDeprecatedMethodsCheckRequestsAsTheBusDoes(t *testing.T) {
	t.Parallel()
	w, ctx := evidencetest.New(t, evidencetest.Options{}), t.Context()
	trust, err := policy.Pin(w.Envelope)
	testkit.Check(t, err)
	c, err := New(Config{Trust: trust, Key: w.Coordinator})
	testkit.Check(t, err)
	for method, problem := range map[string]*bus.Error{
		"Submit":   c.Submit(ctx, "publisher", bus.SubmitRequest{}).Error,
		"Status":   c.Status(ctx, bus.StatusRequest{}).Error,
		"Withdraw": c.Withdraw(ctx, bus.WithdrawRequest{}).Error,
		"Explain":  c.Explain(ctx, "rebuilder", bus.ExplainRequest{}).Error,
		"ReadLog":  c.ReadLog(ctx, bus.LogRequest{From: -1}).Error,
	} {
		if problem == nil || problem.Kind != bus.KindInvalid {
			t.Errorf("%s: got %v, want it invalid", method, problem)
		}
	}
}
