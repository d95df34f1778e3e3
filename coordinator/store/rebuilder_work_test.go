package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAgentsAreListedWithTheirStatusExceptOldNamesOfOlderVersions(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := []attest.Digest{attest.SHA256([]byte("release"))}
	state, stopped := &bus.AgentState{Version: "v2", Slots: 3, FreeBytes: 4}, &bus.AgentState{Version: "v2", Slots: 3, FreeBytes: 4, Stopped: true}
	note := func(work ...bus.Working) {
		for _, one := range work {
			testkit.Check(t, w.writer.NoteWork(t.Context(), "alpha", one))
		}
	}
	testkit.Check(t, w.writer.NoteSchedule(t.Context(), "alpha", 7*24*time.Hour))
	note(bus.Working{Agent: bus.ScheduledAgent, State: stopped}, bus.Working{Agent: "frozen", Releases: release, State: state}, bus.Working{Agent: "old-name"})
	w.count(`WITH aged AS (UPDATE agents SET seen_at = now() - CASE agent WHEN 'once' THEN interval '2 days' ELSE interval '5 minutes' END) SELECT 0`)
	note(bus.Working{Agent: "wrong", State: &bus.AgentState{Version: "v2", Slots: 3, WrongKey: true}})
	note(bus.Working{Agent: "new-name", Releases: release}, bus.Working{Agent: "stopped", State: stopped},
		bus.Working{Agent: "restarted", State: stopped}, bus.Working{Agent: "restarted"})

	work, err := w.reader.Work(t.Context())
	testkit.Check(t, err)
	var got strings.Builder
	for _, a := range work["alpha"].Agents {
		fmt.Fprintln(&got, a.Name, a.Status(work["alpha"].Seen), a.Building, a.Version, a.Slots, a.FreeBytes)
	}
	const want = "frozen missing 0 v2 3 4\nnew-name running 1  0 0\nonce scheduled 0 v2 3 4\nrestarted running 0 v2 3 4\nstopped stopped 0 v2 3 4\n" +
		"wrong wrong-key 0 v2 0 0\n"
	if got.String() != want {
		t.Errorf("agents:\n%swant:\n%s", got.String(), want)
	}
}
