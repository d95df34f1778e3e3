package query

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

const (
	// agentsPause is the time between two questions about agents, however many releases wait.
	agentsPause = 15 * time.Second
	// agentsTimeout bounds the question, which only adds to what a command says.
	agentsTimeout = 3 * time.Second
)

// MissingAgents warns of agents that releases wait for, and that are missing or stopped. The zero
// value is ready, and it is safe for concurrent use.
type MissingAgents struct {
	mu       sync.Mutex
	asked    time.Time
	findings []health.Finding
	reported []string
}

// Warn calls warn for the missing agents that a release waits for, once for each agent.
func (m *MissingAgents) Warn(ctx context.Context, conn *bus.Conn, r *bus.ReleaseStatus, warn func(format string, args ...any)) {
	if r.State != "building" {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.asked) >= agentsPause {
		ctx, cancel := context.WithTimeout(ctx, agentsTimeout)
		defer cancel()
		h, _ := conn.Health(ctx, bus.HealthRequest{}) // older coordinators refuse the question
		m.asked = time.Now()
		m.findings = h.Findings
	}
	for _, f := range m.findings {
		if f.Topic == health.Agent && f.Level.AtLeast(health.Warning) && awaits(r, f.Name) && !slices.Contains(m.reported, f.Name) {
			m.reported = append(m.reported, f.Name)
			warn("%s", words.Plain(f.Text+"; "+f.Advice))
		}
	}
}

// awaits reports whether a release lacks the vote of the rebuilder of an agent, REBUILDER/AGENT.
func awaits(r *bus.ReleaseStatus, agent string) bool {
	return slices.ContainsFunc(r.Votes, func(v bus.VoteStatus) bool {
		return policy.View(v.View) == policy.ViewPending && strings.HasPrefix(agent, v.Rebuilder+"/")
	})
}
