package query

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// healthPause is the polling interval of [WatchHealth].
const healthPause = 5 * time.Second

// WatchHealth polls a coordinator for findings that concern every user, such as problems
// that stop signing and upcoming expiries. It polls once before it returns, and then in the
// background until stop is called. If no poll has had a conclusive reply by then, stop may
// poll once more.
//
// WatchHealth calls notify once for each distinct text, never concurrently. It ignores
// errors, because the command itself reports an unavailable coordinator.
func WatchHealth(ctx context.Context, conn *bus.Conn, notify func(health.Finding)) (stop func()) {
	reported := map[string]bool{}
	poll := func(ctx context.Context) (answered bool) {
		h, err := conn.Health(ctx, bus.HealthRequest{})
		// A reply with health.Checking is not conclusive, because the coordinator's first
		// checks have not finished.
		answered = err == nil
		for _, f := range h.Findings {
			answered = answered && f != health.Checking
			if f.ForEverybody() && !reported[f.Text] {
				reported[f.Text] = true
				notify(f)
			}
		}
		return answered
	}
	answered := poll(ctx)
	watching, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for retry.Sleep(watching, healthPause) == nil {
			answered = poll(watching) || answered
		}
	})
	return func() {
		cancel()
		watcher.Wait()
		if !answered && conn.Connected() { // the coordinator may have started since
			poll(ctx)
		}
	}
}

// Findings returns those notices of the dashboard's home page that come with advice, such
// as problems that stop signing and upcoming expiries. Callers should rely only on Text and
// Advice. It returns nil if the dashboard is unavailable.
func (d Dashboard) Findings(ctx context.Context) []health.Finding {
	var home struct {
		Attention []health.Finding `json:"attention"`
	}
	if d.get(ctx, "api/v1/home", maxPage, &home) != nil {
		return nil
	}
	return slices.DeleteFunc(home.Attention, func(f health.Finding) bool { return f.Advice == "" })
}

const (
	// agentsPause is the minimum interval between two health requests of [MissingAgents],
	// however many releases are waiting.
	agentsPause = 15 * time.Second
	// agentsTimeout is the timeout of such a request. It is short because the result only
	// adds warnings.
	agentsTimeout = 3 * time.Second
)

// MissingAgents warns of missing or stopped agents (rebuilder processes) that releases are
// waiting for. The zero value is ready to use, and it is safe for concurrent use.
type MissingAgents struct {
	mu        sync.Mutex
	queriedAt time.Time
	findings  []health.Finding
	reported  []string // names of the agents that have been warned of
}

// Warn calls warn for the missing agents whose votes r is waiting for, if r is in the state
// building. m reports each agent only once.
func (m *MissingAgents) Warn(ctx context.Context, conn *bus.Conn, r *bus.ReleaseStatus, warn func(format string, args ...any)) {
	if r.State != bus.StateBuilding {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.queriedAt) >= agentsPause {
		ctx, cancel := context.WithTimeout(ctx, agentsTimeout)
		defer cancel()
		h, _ := conn.Health(ctx, bus.HealthRequest{}) // the command itself reports an unavailable coordinator
		m.queriedAt = time.Now()
		m.findings = h.Findings
	}
	for _, f := range m.findings {
		if f.Topic == health.Agent && f.Level.AtLeast(health.Warning) && awaits(r, f.Name) && !slices.Contains(m.reported, f.Name) {
			m.reported = append(m.reported, f.Name)
			warn("%s", words.Plain(f.Text+"; "+f.Advice))
		}
	}
}

// awaits reports whether r still lacks the vote of the agent's rebuilder. agent has the
// form REBUILDER/AGENT.
func awaits(r *bus.ReleaseStatus, agent string) bool {
	return slices.ContainsFunc(r.Votes, func(v bus.VoteStatus) bool {
		return policy.View(v.View) == policy.ViewPending && strings.HasPrefix(agent, v.Rebuilder+"/")
	})
}
