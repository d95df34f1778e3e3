package coordinator

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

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
