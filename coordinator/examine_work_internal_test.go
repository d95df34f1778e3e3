package coordinator

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/about"
	"github.com/reprosign/reprosign/internal/service/health"
)

func TestAllStuckReleasesAreNamedOrCounted(t *testing.T) {
	t.Parallel()
	s := Stuck{Count: 5, Releases: []StuckRelease{{Listed: Listed{Source: "a"}, Why: "why"}, {Listed: Listed{Source: "b", Version: "2"}, Why: "other"}}}
	if text := ofStuck(s).Text; !strings.HasSuffix(text, ": why; also b 2 (release 000000000000) and 3 more") {
		t.Error(text)
	}
}

func TestAnAgentWithAWrongKeyIsNotOnlineAndEverybodyIsTold(t *testing.T) {
	t.Parallel()
	const now = 1000
	a := AgentView{Name: "a", Seen: now, WrongKey: true}
	work := map[string]WorkView{"alpha": {Agents: []AgentView{a}}}
	if f := ofAgent("alpha", a, a.Status(now), false, now); work["alpha"].Online(now) || !f.ForEverybody() || !strings.Contains(f.Text, "its key is not") {
		t.Errorf("it is online, or the finding is %+v", f)
	}
	if said := Absence([]string{"alpha"}, work, now); said != "alpha is running with the policy's key" {
		t.Error(said)
	}
}

func TestOnlyAStoppedRebuilderOfAnotherVersionMayBeTooOld(t *testing.T) {
	t.Parallel()
	const now = evidencetest.Opened
	p := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt}).Version.Policy
	p.Suites[0].Indexes[0].KeepExempted = true // This requires a later format.
	for version, want := range map[string]bool{about.Version(): false, "v0.0.1": true} {
		work := map[string]WorkView{}
		for _, r := range p.Rebuilders {
			work[r.Key.Name()] = WorkView{Agents: []AgentView{{Seen: now, Stopped: true, Version: version}}}
		}
		told := fmt.Sprint(ofRebuilders(&p, health.Reports{}, work, now))
		if got := strings.Contains(told, "too old"); got != want {
			t.Errorf("version %s is suspected: got %t, want %t in %s", version, got, want, told)
		}
	}
}

func TestALoggedReleaseWaitsOnlyIfItIsToBeSigned(t *testing.T) {
	t.Parallel()
	counts := map[string]map[bus.State]int{"observed": {bus.StateLogged: 3}, "stable": {bus.StateLogged: 1}}
	if f := waitingReleases(counts, 1); f.Level != health.Note || !strings.Contains(f.Text, "1 wait for the signer") {
		t.Errorf("got %+v, expected one waiting release", f)
	}
	if f := waitingReleases(counts, 0); f.Level != health.OK {
		t.Errorf("got %+v, expected no waiting release", f)
	}
}

func TestDoctorShowsTheMachinesOfAnOperatorAndWarnsIfTheyBuildTwice(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.Options{}).Policy
	p.Rebuilders[1].Operator = p.Rebuilders[0].Operator
	online := map[string]int{"rebuilder-1": 2, "rebuilder-3": 1}
	if got := ofOperators(&p, online)[0]; got.Level != health.Warning {
		t.Errorf("two rebuilders for one architecture: %+v", got)
	}

	p.Rebuilders[1].Architectures = []string{"s390x"}
	findings := ofOperators(&p, online)
	if len(findings) != 1 {
		t.Fatalf("got %+v, want a finding only for the operator with several machines", findings)
	}
	if findings[0].Level != health.Note {
		t.Errorf("got level %s, want a note", findings[0].Level)
	}
	if want := "0 of rebuilder-2 (s390x)"; !strings.Contains(findings[0].Text, want) {
		t.Errorf("got %q, want %q in it", findings[0].Text, want)
	}
}

const (
	scheduleNow = attest.Time(1_000_000_000)
	tenMinutes  = policy.Seconds(600)
)

// scheduledAgent returns an agent whose last run began ago, and took five seconds.
func scheduledAgent(every, ago time.Duration) AgentView {
	start := scheduleNow.Add(-ago)
	return AgentView{Name: bus.ScheduledAgent, Seen: start.Add(5 * time.Second), Next: start.Add(every), Stopped: true}
}

// examineSchedule returns the findings about the agents of rebuilder, in a suite with a deadline of a day.
func examineSchedule(t *testing.T, rebuilder string, settle policy.Seconds, agents ...AgentView) []health.Finding {
	t.Helper()
	p := evidencetest.New(t, evidencetest.Options{}).Policy
	p.Suites = []policy.Suite{{Name: "stable", Rebuilders: []string{"rebuilder-1"}, Settle: settle, Deadline: 24 * 3600}}
	return ofSchedules(&p, map[string]WorkView{rebuilder: {Agents: agents}}, scheduleNow)
}

func TestDoctorWarnsOfARebuilderThatRunsLessOftenThanAReleaseWaits(t *testing.T) {
	t.Parallel()
	for every, want := range map[time.Duration][]string{
		time.Hour:      {"rebuilder rebuilder-1 pauses for 1h between", "suite stable waits only 10m", "policy edit --settle 1h30m "},
		24 * time.Hour: {"pauses for 24h between", "set settle to 24h30m, and deadline to at least 72h30m"},
	} {
		findings := examineSchedule(t, "rebuilder-1", tenMinutes, scheduledAgent(every, 55*time.Minute))
		if len(findings) != 1 {
			t.Fatalf("every %v: got %+v, want one finding", every, findings)
		}
		if findings[0].Level != health.Warning {
			t.Errorf("every %v: got level %s, want a warning", every, findings[0].Level)
		}
		for _, part := range want {
			if said := findings[0].Text + findings[0].Advice; !strings.Contains(said, part) {
				t.Errorf("got %q, want %q in it", said, part)
			}
		}
	}
}

func TestDoctorAcceptsAScheduleThatKeepsNoReleaseWaitingInVain(t *testing.T) {
	t.Parallel()
	hourly := scheduledAgent(time.Hour, time.Minute)
	permanent := AgentView{Name: "permanent", Seen: scheduleNow}
	for name, findings := range map[string][]health.Finding{
		"releases wait for the next run": examineSchedule(t, "rebuilder-1", 3600, hourly),
		"releases do not wait":           examineSchedule(t, "rebuilder-1", 0, hourly),
		"a permanent agent runs too":     examineSchedule(t, "rebuilder-1", tenMinutes, permanent, hourly),
		"the suite does not invite it":   examineSchedule(t, "rebuilder-2", tenMinutes, hourly),
		"it is reported as missing":      examineSchedule(t, "rebuilder-1", tenMinutes, scheduledAgent(time.Hour, 3*time.Hour)),
	} {
		if len(findings) > 0 {
			t.Errorf("%s: got %+v", name, findings)
		}
	}
}
