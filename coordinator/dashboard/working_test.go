package dashboard_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAReleaseThatIsBuiltIsToldFromOneInAQueue(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	h.vote(n.ID, 0, build(t, "x", "hello_1.0_amd64.deb"))
	for rebuilder, releases := range map[string][]attest.Digest{"rebuilder-1": nil, "rebuilder-2": {n.ID}, "rebuilder-3": {}} {
		testkit.Check(t, h.writer.NoteWork(t.Context(), rebuilder, bus.Working{Agent: "a", Releases: releases}))
	}
	var got []dashboard.Doing
	for _, v := range decode[dashboard.Release](h, "/api/v1/releases/"+n.ID.String()).Votes {
		got = append(got, v.Now)
	}
	if len(got) != 4 || got[0] != "" || got[1] != dashboard.DoingBuilds || got[2] != dashboard.DoingQueued || got[3] != "" {
		t.Errorf("what the rebuilders do: %q", got)
	}
	wantText(t, h.page("/releases/"+n.ID.String()), "building now", "queued", "not rebuilt yet")
	if r := decode[dashboard.Rebuilder](h, "/api/v1/rebuilders/rebuilder-2"); r.Building != 1 || r.Seen.IsZero() {
		t.Errorf("the rebuilder that builds: %+v", r.RebuilderSummary)
	}
	// The next message takes the place of the one before.
	testkit.Check(t, h.writer.NoteWork(t.Context(), "rebuilder-2", bus.Working{Agent: "a"}))
	if v := decode[dashboard.Release](h, "/api/v1/releases/"+n.ID.String()).Votes[1]; v.Now != dashboard.DoingQueued {
		t.Errorf("after it gave the release back: %q", v.Now)
	}
}
