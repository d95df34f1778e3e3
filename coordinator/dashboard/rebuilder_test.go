package dashboard_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnAgentThatIsNotSeenForTwoMinutesIsMissingAndItsRebuilderSilent(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	for i, stopped := range []bool{false, false, true} {
		state := &bus.AgentState{Version: "v1.2.3<b>", Slots: 4, FreeBytes: 20 << 30, Stopped: stopped}
		testkit.Check(t, h.writer.NoteWork(t.Context(), h.world.Rebuilders[i].Name(), bus.Working{Agent: "abc", State: state}))
	}
	_, err := h.owner.Exec(t.Context(), "UPDATE reprosign.agents SET seen_at = now() - interval '3 hours' WHERE rebuilder = 'rebuilder-2'")
	testkit.Check(t, err)
	wantText(t, h.page("/rebuilders"), "has nothing to build", "was last seen 3.0 h ago", "was stopped", "has not been seen yet", "v1.2.3<b>", "0 of 4", "20.0 GiB")
	wantText(t, h.page("/rebuilders/rebuilder-2"), "This rebuilder was last seen 3.0 h ago.", "missing", "v1.2.3<b>", "20.0 GiB")
}
