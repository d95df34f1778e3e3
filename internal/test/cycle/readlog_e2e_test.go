//go:build e2e

package cycle_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EAnEntryIsGivenToNobodyBeforeItIsWitnessed(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Witnesses: 3})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	harness.Settle(t, h.DSN)
	h.WitnessServers[1].Away.Store(true)
	h.WitnessServers[2].Away.Store(true)
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	h.AwaitState(t, release, bus.StateAgreed)
	const decision = 2 // behind the policy and the opening
	testkit.Eventually(t, "the decision is in the tree", func() bool {
		tree, published, err := h.Writer.Committed(t.Context())
		return err == nil && tree.Size > decision && !published
	})
	reply, err := h.Agents["rebuilder-1"].ReadLog(t.Context(), bus.LogRequest{From: decision})
	testkit.Check(t, err)
	if len(reply.Entries) != 0 {
		t.Errorf("given before two witnesses saw it: %+v", reply.Entries)
	}
	h.WitnessServers[1].Away.Store(false)
	h.AwaitState(t, release, bus.StateSigned)
}
