package coordinator

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// Heartbeat notes what an agent builds now.
func (c api) Heartbeat(ctx context.Context, rebuilder string, w bus.Working) *bus.Error {
	return c.answerRebuilder(ctx, rebuilder, "heartbeat", c.store.NoteWork(ctx, rebuilder, w))
}

// workReader is a [StatusReader] that also reads heartbeats.
type workReader interface {
	Work(ctx context.Context) (map[string]WorkView, error)
}

// addWork adds what the rebuilders are doing that have not answered. The dashboard shows the same
// to everybody, also during the embargo.
func (c api) addWork(ctx context.Context, s *bus.ReleaseStatus) {
	reader, ok := c.reader.(workReader)
	if !ok {
		return
	}
	work, err := reader.Work(ctx)
	if err != nil { // the status is of use without it
		c.log.WarnContext(ctx, "reading the heartbeats failed", slog.Any("reason", err))
		return
	}
	now := attest.At(time.Now())
	for i, v := range s.Votes {
		if w, known := work[v.Rebuilder]; known && policy.View(v.View) == policy.ViewPending {
			s.Votes[i].Now = w.doing(s.Release, now)
		}
	}
}

// doing returns the value of [bus.VoteStatus].Now.
func (w WorkView) doing(release attest.Digest, now attest.Time) string {
	switch {
	case !w.Online(now):
		return "offline"
	case slices.Contains(w.Building, release):
		return "building"
	case slices.ContainsFunc(w.Agents, func(a AgentView) bool { return a.Status(now) == AgentRunning }):
		return "queued"
	}
	return "scheduled"
}
