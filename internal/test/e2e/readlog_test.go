package e2e_test

import (
	"testing"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestAnEntryIsGivenToNobodyBeforeItIsWitnessed(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{witnesses: 3})
	release := h.submit(t, h.request(t, "1.0", nil))
	h.awaitOpened(t, release)
	h.witnesses[1].away.Store(true)
	h.witnesses[2].away.Store(true)
	h.voteAll(t, release, build(t, "1.0", ""))
	h.awaitState(t, release, coordinator.Agreed)
	const decision = 2 // behind the policy and the opening
	h.eventually(t, "the decision is in the tree", func() bool {
		tree, published, err := h.writer.Committed(t.Context())
		return err == nil && tree.Size > decision && !published
	})
	reply, err := h.agents["rebuilder-1"].ReadLog(t.Context(), bus.LogRequest{From: decision})
	if err != nil {
		t.Fatal(err)
	}
	if len(reply.Entries) != 0 {
		t.Errorf("given before two witnesses saw it: %+v", reply.Entries)
	}
	h.witnesses[1].away.Store(false)
	h.awaitState(t, release, coordinator.Signed)
}
