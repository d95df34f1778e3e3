//go:build e2e

package cycle_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EWhatIsSaidBeforeTheDecisionDoesNotTellWhoAgrees(t *testing.T) {
	h := harness.Start(t, harness.Options{Rebuilders: 4, Threshold: 3})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	for i, salt := range []string{"one", "one", "another"} {
		key := h.Rebuilders[i]
		h.Publish(t, key.Name(), h.Statement(t, release, key, harness.Build(t, "1.0", salt)))
	}
	s := h.Await(t, release, "reported on by three", func(s *bus.ReleaseStatus) bool {
		reported := 0
		for _, v := range s.Votes {
			if v.View == "reported" {
				reported++
			}
		}
		return reported == 3
	})
	for _, word := range []string{"differ", "agrees", "operators agree"} {
		if strings.Contains(s.Reason, word) {
			t.Errorf("reason %q says %q while the embargo lasts", s.Reason, word)
		}
	}
	for _, v := range s.Votes {
		if !v.Set.IsZero() {
			t.Errorf("vote of %s shows its set", v.Rebuilder)
		}
	}
}

func TestE2EAPublisherWhoAsksLearnsWhatRebuildersAreDoing(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Rebuilders: 4, Threshold: 3})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.AwaitState(t, release, bus.StateBuilding)
	for i, w := range []bus.Working{
		{Agent: "a", Releases: []attest.Digest{release}},
		{Agent: "a"},
		{Agent: "a", State: &bus.AgentState{Slots: 1, Stopped: true}},
	} {
		testkit.Check(t, h.Writer.NoteWork(t.Context(), h.Rebuilders[i].Name(), w))
	}
	// Released programs do not ask, and would refuse the member.
	for asked, want := range map[bool][]string{true: {"building", "queued", "offline", ""}, false: {"", "", "", ""}} {
		reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Work: asked})
		testkit.Check(t, err)
		var got []string
		for _, v := range reply.Release.Votes {
			got = append(got, v.Now)
		}
		if !slices.Equal(got, want) {
			t.Errorf("asked %v: got %q, want %q", asked, got, want)
		}
	}
}
