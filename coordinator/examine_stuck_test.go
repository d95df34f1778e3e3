package coordinator_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// openReleases are releases that all have the same votes, oldest first.
type openReleases struct {
	coordinator.Reader

	listed []coordinator.Listed
	votes  []coordinator.VoteView
}

func (o openReleases) NextDeadlines(_ context.Context, limit int) ([]coordinator.Listed, error) {
	return append([]coordinator.Listed(nil), o.listed[:min(limit, len(o.listed))]...), nil
}

func (o openReleases) Listing(_ context.Context, _ coordinator.Filter, limit int) (newest []coordinator.Listed, _ error) {
	for i := range min(limit, len(o.listed)) {
		newest = append(newest, o.listed[len(o.listed)-1-i])
	}
	return newest, nil
}

func (o openReleases) VotesOf(_ context.Context, ids []attest.Digest, _ ...string) (map[attest.Digest][]coordinator.VoteView, error) {
	votes := map[attest.Digest][]coordinator.VoteView{}
	for _, id := range ids {
		votes[id] = o.votes
	}
	return votes, nil
}

func (openReleases) ReleasesOf(_ context.Context, ids []attest.Digest) (views []*coordinator.View, _ error) {
	for _, id := range ids {
		views = append(views, &coordinator.View{Release: id, Reason: "its reason"})
	}
	return views, nil
}

var twoMustAgree = &policy.Policy{Suites: []policy.Suite{{Name: "stable", Threshold: 2}}}

func TestAReleaseIsStuckIfTooFewOperatorsCanBeExpectedToBuildIt(t *testing.T) {
	t.Parallel()
	const now, absent = attest.Time(1700000000), "no process of b is running; its reason"
	id := attest.SHA256([]byte("release"))
	agent := func(a coordinator.AgentView, building ...attest.Digest) map[string]coordinator.WorkView {
		return map[string]coordinator.WorkView{"b": {Agents: []coordinator.AgentView{a}, Building: building}}
	}
	running, missing := coordinator.AgentView{Seen: now - 119}, coordinator.AgentView{Seen: now - 120}
	for name, c := range map[string]struct {
		view  policy.View
		cause attest.Cause
		work  map[string]coordinator.WorkView
		age   time.Duration
		held  bool
		why   string
	}{
		"queued":                 {view: policy.ViewPending, work: agent(running)},
		"built, and gone since":  {view: coordinator.Reported, work: agent(missing)},
		"missing":                {view: policy.ViewPending, work: agent(missing), why: absent},
		"stopped":                {view: policy.ViewPending, work: agent(coordinator.AgentView{Seen: now, Stopped: true}), why: absent},
		"between two runs":       {view: policy.ViewPending, work: agent(coordinator.AgentView{Seen: now - 9000, Stopped: true, Next: now - 3600})},
		"run overdue":            {view: policy.ViewPending, work: agent(coordinator.AgentView{Seen: now - 9000, Stopped: true, Next: now - 3601}), why: absent},
		"no heartbeats, new":     {view: policy.ViewPending},
		"no heartbeats, old":     {view: policy.ViewPending, age: time.Hour, why: absent},
		"failed download":        {view: policy.ViewInfraError, cause: attest.CauseDownload, work: agent(running), why: "its reason"},
		"building after a fault": {view: policy.ViewInfraError, cause: attest.CauseDownload, work: agent(running, id)},
		"restarted":              {view: policy.ViewInfraError, cause: attest.CauseRestart, work: agent(running)},
		"failed to build":        {view: policy.ViewBuildFailed, work: agent(running), why: "its reason"},
		"held":                   {view: coordinator.Reported, held: true, why: "its reason"},
	} {
		release := coordinator.Listed{Release: id, Suite: "stable", State: bus.StateBuilding, Opened: now.Add(-c.age)}
		if c.held {
			release.State = bus.StateHeld
		}
		stuck, err := coordinator.FindStuck(t.Context(), openReleases{listed: []coordinator.Listed{release}, votes: []coordinator.VoteView{
			{Rebuilder: "a1", Operator: "a", View: coordinator.Reported},
			{Rebuilder: "a2", Operator: "a", View: coordinator.Reported},
			{Rebuilder: "b", Operator: "b", View: c.view, Cause: c.cause},
		}}, twoMustAgree, c.work, now)
		why := ""
		if stuck.Count > 0 {
			why = stuck.Releases[0].Why
		}
		if err != nil || why != c.why {
			t.Errorf("%s: stuck because of %q, %v; want %q", name, why, err, c.why)
		}
		if stuck.Count > 0 && stuck.Releases[0].Absent != (c.why == absent) {
			t.Errorf("%s: Absent is %v", name, stuck.Releases[0].Absent)
		}
	}
}

func TestStuckReleasesAreCountedOnceAndOnlyUpToALimit(t *testing.T) {
	t.Parallel()
	for open, want := range map[int]int{50: 50, 75: 75, 900: 100} {
		var all openReleases
		for i := range open {
			all.listed = append(all.listed, coordinator.Listed{Release: attest.SHA256([]byte(strconv.Itoa(i))), Suite: "stable"})
		}
		stuck, err := coordinator.FindStuck(t.Context(), all, twoMustAgree, nil, 0)
		if err != nil || stuck.Count != want || stuck.More != (want < open) || len(stuck.Releases) != 5 {
			t.Errorf("of %d: %d are counted and %d listed, more: %t, %v", open, stuck.Count, len(stuck.Releases), stuck.More, err)
		}
	}
}
