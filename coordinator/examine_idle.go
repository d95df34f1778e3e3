package coordinator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
)

// pendingVote identifies a vote that a release is waiting for.
type pendingVote struct {
	rebuilder string
	release   attest.Digest
}

// examineIdle reports rebuilders that are running but have built nothing for
// [health.LongWait], although a release waits for their vote. Their task or vote was lost,
// or they refuse the task. It checks the open releases with the nearest deadlines.
func (e *Examiner) examineIdle(ctx context.Context, reports health.Reports, work map[string]WorkView, now attest.Time) ([]health.Finding, error) {
	// Rebuild e.idle in each call, so that a vote's clock restarts when its rebuilder is no
	// longer idle.
	before := e.idle
	e.idle = map[pendingVote]time.Time{}
	open, err := e.config.Reader.NextDeadlines(ctx, stuckExamined)
	// After a recent outage of the bus or the database, heartbeats and votes may only be
	// delayed.
	if err != nil || len(open) == 0 || reports.Interrupted {
		return nil, err
	}
	votes, err := e.config.Reader.VotesOf(ctx, releaseIDs(open))
	if err != nil {
		return nil, err
	}
	var findings []health.Finding
	for _, r := range open {
		for _, v := range votes[r.Release] {
			if v.View != policy.ViewPending || !work[v.Rebuilder].isIdle(now) {
				continue
			}
			vote := pendingVote{v.Rebuilder, r.Release}
			since, known := before[vote]
			if !known {
				since = time.Now()
			}
			e.idle[vote] = since
			if time.Since(since) >= health.LongWait {
				findings = append(findings, ofIdle(v.Rebuilder, r))
			}
		}
	}
	return findings, nil
}

// isIdle reports whether the rebuilder is building nothing, and one of its processes is
// running and has sent a recent heartbeat.
func (w WorkView) isIdle(now attest.Time) bool {
	return len(w.Building) == 0 && slices.ContainsFunc(w.Agents, func(a AgentView) bool {
		return a.Status(now) == AgentRunning && now < a.Seen.Add(health.LongWait)
	})
}

// ofIdle returns the finding that rebuilder is idle although r waits for it. Findings about
// one process are named REBUILDER/PROCESS; this one is about no particular process.
func ofIdle(rebuilder string, r Listed) health.Finding {
	return health.Finding{
		Level: health.Warning, Topic: health.Agent, Name: rebuilder + "/", Role: health.RoleRebuilder, Party: rebuilder,
		Text:   fmt.Sprintf("rebuilder %s builds nothing, although %s %s (release %s) waits for it", rebuilder, r.Source, r.Version, r.Release.Short()),
		Advice: "ask its operator what its log says about the release; if the log says nothing, the bus has not delivered the task",
	}
}
