package e2e_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// report sends what an agent says that could not build, for a reason of its environment.
func (h *house) report(t *testing.T, release attest.Digest, i int, r bus.SubmitRequest, outcome attest.Outcome, environment map[string]string) bus.Vote {
	t.Helper()
	v := h.statement(t, release, h.Rebuilders[i], build(t, "1.0", ""), failed(outcome, source(t, r)), func(r *attest.Rebuild) { r.Environment = environment })
	h.deliver(t, message(t, h.Rebuilders[i].Name(), v))
	return v
}
