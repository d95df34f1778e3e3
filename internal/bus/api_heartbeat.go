package bus

import (
	"context"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Working is the heartbeat of an agent, which is one process of a rebuilder. It lists the
// releases that the agent is building. It lets people see that the agent is running, and
// tell the releases that it builds from those that still wait.
type Working struct {
	Agent    string          `json:"agent"`    // unique among the rebuilder's agents, unless it is ScheduledAgent; one line of 1 to 64 bytes
	Releases []attest.Digest `json:"releases"` // at most MaxWorking
	State    *AgentState     `json:"state,omitzero"`
}

// AgentState is the state that an agent reports about itself. It is public.
type AgentState struct {
	Version   string `json:"version"`           // of the program: printable ASCII, at most 64 bytes
	Slots     int    `json:"slots"`             // how many builds it can run at once: 1 to MaxWorking
	FreeBytes int64  `json:"freeBytes"`         // free space on the fullest of its disks
	Stopped   bool   `json:"stopped,omitzero"`  // this is its last heartbeat
	WrongKey  bool   `json:"wrongKey,omitzero"` // the policy has another key for its rebuilder, so it builds nothing
	Frequent  bool   `json:"frequent,omitzero"` // it sends a heartbeat at least every health.ReportPause, so its absence can be noticed sooner
}

// ScheduledAgent is the name of every agent that runs on a schedule. Such an agent may have
// no persistent disk on which to store a unique name.
const ScheduledAgent = "once"

// WorkingPause is the longest interval that an agent should leave between two heartbeats.
// MaxWorking is the maximum number of releases in a heartbeat.
const (
	WorkingPause = 30 * time.Second
	MaxWorking   = 256
)

func (w *Working) check() *Error {
	if n := len(w.Releases); n > MaxWorking {
		return Errorf(KindInvalid, "rebuilder builds %d releases, at most %d allowed", n, MaxWorking)
	}
	const longest = 64
	if n := len(w.Agent); n < 1 || n > longest {
		return Errorf(KindInvalid, "rebuilder has a name of %d bytes, 1 to %d allowed", n, longest)
	}
	switch s := w.State; {
	case w.Agent != attest.CleanReason(w.Agent): // pages and commands show it
		return Errorf(KindInvalid, "rebuilder has a name with control characters")
	case s == nil:
	case len(s.Version) > longest || strings.ContainsFunc(s.Version, func(c rune) bool { return c < ' ' || c > '~' }):
		return Errorf(KindInvalid, "rebuilder has a version that is longer than %d bytes or not printable ASCII", longest)
	case s.Slots < 1 || s.Slots > MaxWorking || s.FreeBytes < 0:
		return Errorf(KindInvalid, "rebuilder has %d slots and %d free bytes, expected 1 to %d slots and no negative size", s.Slots, s.FreeBytes, MaxWorking)
	}
	return nil
}

// Heartbeat reports that an agent is running, and which releases it is building. Call it at
// least every [WorkingPause].
func (c ExplainClient) Heartbeat(ctx context.Context, w Working) error {
	attempt, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	_, err := c.Conn.Explain(attempt, c.Rebuilder, ExplainRequest{Working: &w})
	return err
}
