package coordinator_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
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

func (s *fakeInstallation) LateDissent(context.Context, time.Duration, int) ([]coordinator.LateDissent, int, error) {
	return s.dissent, len(s.dissent), nil
}

func TestDoctorIsWarnedOfLateDissent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t)
		s.dissent = []coordinator.LateDissent{{Source: "hello", Version: "1.0", Rebuilders: []string{"rebuilder-3"}}}

		told := e.Answering(nil).(bus.HealthAPI).Health(t.Context(), bus.HealthRequest{}).Findings

		i := slices.IndexFunc(told, func(f health.Finding) bool { return f.Name == "late-dissent" })
		if i < 0 {
			t.Fatalf("no finding about late dissent in %+v", told)
		}
		if told[i].Level != health.Warning {
			t.Errorf("got level %s, want a warning", told[i].Level)
		}
		if want := "rebuilder-3 built other files for hello 1.0"; !strings.Contains(told[i].Text, want) {
			t.Errorf("got %q, want %q in it", told[i].Text, want)
		}
	})
}

func (s *fakeInstallation) Suspects(context.Context, []string, time.Duration, int) ([]coordinator.Suspect, int, error) {
	return s.suspects, len(s.suspects), nil
}

func TestTheDashboardIsToldOfASuspectAndPublishersAreNot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t)
		releases := []attest.Digest{{2}, {1}}
		s.suspects = []coordinator.Suspect{{Release: releases[0]}, {Release: releases[1]}}

		findings := e.Findings(t.Context())

		i := slices.IndexFunc(findings, func(f health.Finding) bool { return slices.Equal(f.SuspectReleases(), releases) })
		if i < 0 {
			t.Fatalf("no finding names both releases in %+v", findings)
		}
		if !findings[i].ForDashboard() {
			t.Error("the dashboard does not get the finding")
		}
		if findings[i].ForEverybody() {
			t.Error("commands print the finding")
		}
	})
}

type siteAfterTheft struct{ *fakeInstallation }

func (siteAfterTheft) Counts(context.Context) (map[string]map[bus.State]int, error) {
	return map[string]map[bus.State]int{"stable": {bus.StateStolen: 2, bus.StateSigned: 5}}, nil
}

func TestDoctorWarnsOfReleasesThatNeededAStolenKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _ := newFakeInstallation(t)
		w := evidencetest.New(t, evidencetest.Options{})
		e := coordinator.NewExaminer(coordinator.ExaminerConfig{
			Trust: testkit.Must(policy.Pin(w.Envelope)), Key: w.Coordinator.VerifierKey, Sequencer: s, Reader: siteAfterTheft{s},
			Bus: cluster{fakeInstallation: s}, Store: cluster{fakeInstallation: s},
		})
		findings := e.Findings(t.Context())
		warns := func(f health.Finding) bool {
			return f.Level == health.Warning && strings.Contains(f.Text, "2 releases needed a key that is declared stolen")
		}
		if !slices.ContainsFunc(findings, warns) {
			t.Errorf("no warning among %+v", findings)
		}
	})
}
