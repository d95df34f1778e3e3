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
	// MissingAfter is how long after its last heartbeat an agent (one process of a
	// rebuilder) no longer counts as running.
	MissingAfter = 2 * time.Minute
	// scheduleSlack is how late a scheduled agent may be. Such an agent runs periodically,
	// often from a CI service whose scheduler is not punctual.
	scheduleSlack = time.Hour
)

// WorkView describes the current activity of a rebuilder's agents. An agent is one process
// of a rebuilder.
type WorkView struct {
	Seen     attest.Time     // time of the latest heartbeat of any agent
	Building []attest.Digest // IDs of the releases that are being built
	Next     attest.Time     // when a scheduled agent will run again; zero if there is none
	Agents   []AgentView     // sorted by name
}

// OnSchedule reports whether a scheduled agent is expected back. It may be an hour late.
func (w WorkView) OnSchedule(now attest.Time) bool { return onSchedule(w.Next, now) }

func onSchedule(next, now attest.Time) bool { return !next.IsZero() && now <= next.Add(scheduleSlack) }

// Online reports whether an agent is running, or is expected back on its schedule.
func (w WorkView) Online(now attest.Time) bool {
	if len(w.Agents) == 0 { // not every reader lists the agents
		return AgentView{Seen: w.Seen, Next: w.Next}.Status(now).Online()
	}
	return slices.ContainsFunc(w.Agents, func(a AgentView) bool { return a.Status(now).Online() })
}

// Absence returns a phrase that completes "no process of", such as "alpha, beta is
// running". It adds "with the policy's key" if an agent of one of rebuilders runs with the
// wrong key.
func Absence(rebuilders []string, work map[string]WorkView, now attest.Time) string {
	phrase := strings.Join(rebuilders, ", ") + " is running"
	for _, name := range rebuilders {
		if slices.ContainsFunc(work[name].Agents, func(a AgentView) bool { return a.Status(now) == AgentWrongKey }) {
			return phrase + " with the policy's key"
		}
	}
	return phrase
}

// AgentView is the last heartbeat of an agent. Heartbeats are not signed, and their content
// is not verified.
type AgentView struct {
	Name     string
	Seen     attest.Time
	Next     attest.Time // of a scheduled agent: when it will run again
	Stopped  bool        // it has reported that it is shutting down
	WrongKey bool        // it has reported that its key is not the one in the policy
	Building int         // number of releases that it is building

	// Older agents do not report the following fields. Slots is zero for them, and also if
	// WrongKey is set.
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
	AgentMissing   AgentStatus = "missing"   // silent for [MissingAfter] and not expected back, or a run is overdue
)

// Status returns the agent's status at the time now.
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

// Heartbeat records what an agent of rebuilder is building.
func (c api) Heartbeat(ctx context.Context, rebuilder string, w bus.Working) *bus.Error {
	return c.rebuilderBusError(ctx, rebuilder, "heartbeat", c.store.NoteWork(ctx, rebuilder, w))
}

// addWork adds to s the current activity of each rebuilder whose vote is pending and that
// has sent a heartbeat. This is no secret: the dashboard shows it to everybody, even while
// the votes are secret.
func (c api) addWork(ctx context.Context, s *bus.ReleaseStatus) {
	work, err := c.reader.Work(ctx)
	if err != nil { // the status is still useful without it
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

// activity returns what the rebuilder is doing about release, as a value of
// [bus.VoteStatus].Now.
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
