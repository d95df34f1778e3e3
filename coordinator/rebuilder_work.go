package coordinator

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// MissingAfter is how long an agent may send no heartbeat until it counts as missing.
	MissingAfter = 2 * time.Minute
	// scheduleSlack is how late a scheduled agent may be, as the schedulers of CI services often are.
	scheduleSlack = time.Hour
)

// WorkView is what the agents of a rebuilder do now.
type WorkView struct {
	Seen     attest.Time     // when one of them said so last
	Building []attest.Digest // releases
	Next     attest.Time     // when a scheduled agent will run again; zero if there is none
	Agents   []AgentView     // by name
}

// OnSchedule reports whether a scheduled agent is expected back. It may be an hour late.
func (w WorkView) OnSchedule(now attest.Time) bool { return onSchedule(w.Next, now) }

func onSchedule(next, now attest.Time) bool { return !next.IsZero() && now <= next.Add(scheduleSlack) }

// Online reports whether an agent is running, or is expected back on its schedule.
func (w WorkView) Online(now attest.Time) bool {
	if len(w.Agents) == 0 { // from a reader that does not list them
		return AgentView{Seen: w.Seen, Next: w.Next}.Status(now).Online()
	}
	return slices.ContainsFunc(w.Agents, func(a AgentView) bool { return a.Status(now).Online() })
}

// Absence says that no process of some rebuilders works, in words that follow "no agent of".
func Absence(rebuilders []string, work map[string]WorkView, now attest.Time) string {
	phrase := strings.Join(rebuilders, ", ") + " is running"
	for _, name := range rebuilders {
		if slices.ContainsFunc(work[name].Agents, func(a AgentView) bool { return a.Status(now) == AgentWrongKey }) {
			return phrase + " with the policy's key"
		}
	}
	return phrase
}

// AgentView is the last heartbeat of an agent. It is the agent's own word, and not signed.
type AgentView struct {
	Name     string
	Seen     attest.Time
	Next     attest.Time // of a scheduled agent: when it will run again
	Stopped  bool        // it has said that it stops
	WrongKey bool        // it has said that the policy has another key for its rebuilder
	Building int         // releases

	// Agents of earlier versions do not tell these. Slots is zero then, and with WrongKey.
	Version   string
	Slots     int
	FreeBytes int64 // on the fullest of its disks
}

// AgentStatus says whether an agent works.
type AgentStatus string

// The statuses of an agent.
const (
	AgentRunning   AgentStatus = "running"
	AgentScheduled AgentStatus = "scheduled" // between two runs
	AgentStopped   AgentStatus = "stopped"   // it was shut down
	AgentWrongKey  AgentStatus = "wrong-key" // it runs, but not with the key that the policy names
	AgentMissing   AgentStatus = "missing"   // not seen for [MissingAfter], or a run is overdue
)

// Status returns the agent's status at a time.
func (a AgentView) Status(now attest.Time) AgentStatus {
	switch runs := !a.Stopped && now < a.Seen.Add(MissingAfter); {
	case runs && a.WrongKey:
		return AgentWrongKey
	case runs:
		return AgentRunning
	case onSchedule(a.Next, now):
		return AgentScheduled
	case a.Stopped && a.Next.IsZero():
		return AgentStopped
	}
	return AgentMissing
}

// Online reports whether an agent with this status will take tasks without anybody's help.
func (s AgentStatus) Online() bool { return s == AgentRunning || s == AgentScheduled }

// Heartbeat notes what an agent builds now.
func (c api) Heartbeat(ctx context.Context, rebuilder string, w bus.Working) *bus.Error {
	return c.rebuilderBusError(ctx, rebuilder, "heartbeat", c.store.NoteWork(ctx, rebuilder, w))
}

// workReader is the part of a [StatusReader] that reads heartbeats.
type workReader interface {
	Work(ctx context.Context) (map[string]WorkView, error)
}

// addWork adds what the rebuilders are doing that have not answered. The dashboard shows the same
// to everybody, also during the embargo.
func (c api) addWork(ctx context.Context, s *bus.ReleaseStatus) {
	work, err := c.reader.Work(ctx)
	if err != nil { // the status is of use without it
		c.log.WarnContext(ctx, "reading the heartbeats failed", slog.Any("reason", err))
		return
	}
	now := attest.At(time.Now())
	for i, v := range s.Votes {
		if w, known := work[v.Rebuilder]; known && policy.View(v.View) == policy.ViewPending {
			s.Votes[i].Now = w.activity(s.Release, now)
		}
	}
}

// activity returns the value of [bus.VoteStatus].Now.
func (w WorkView) activity(release attest.Digest, now attest.Time) string {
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
