package logwatch

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/monitor"
)

// shownFor is how long an alarm about a past event stays among the findings, by its level.
// Unlike an alarm about a lasting condition, it has no end that would clear it.
var shownFor = map[health.Level]time.Duration{health.Warning: 24 * time.Hour, health.Problem: 7 * 24 * time.Hour}

// Findings reads a monitor's stored alarms and returns them as health findings, at most one
// of each kind. It omits mere announcements, and events that are older than shownFor. The
// monitor need not be running.
func Findings(s settings.Monitor, now time.Time) []health.Finding {
	var findings []health.Finding
	for _, l := range s.Logs {
		found, err := findingsOf(s.State, l, now)
		if err != nil {
			found = []health.Finding{{Level: health.Problem, Topic: health.Alarm, Text: "the monitor's alarms cannot be read", Detail: err.Error()}}
		}
		findings = append(findings, found...)
	}
	return health.Merge(findings)
}

// findingsOf returns the findings for the log l from the alarms stored in stateDir. The
// alarms whose condition still holds come first, then those about past events, each newest
// first. [health.Merge] keeps the first of each kind.
func findingsOf(stateDir string, l settings.WatchedLog, now time.Time) ([]health.Finding, error) {
	source, err := sourceOf(l)
	if err != nil {
		return nil, err
	}
	// standing are the alarms whose condition held at the last pass, and happened are those
	// about events. Both are oldest first.
	standing, happened, err := monitor.StoredAlarms(stateDir, source)
	happened = slices.DeleteFunc(happened, func(a monitor.Alarm) bool { return now.Sub(a.At.Time()) > shownFor[levelOf(a.Kind)] })
	var findings []health.Finding
	for _, a := range slices.Backward(slices.Concat(happened, standing)) {
		if !a.Kind.Announces() {
			findings = append(findings, health.Finding{
				Level: levelOf(a.Kind), Topic: health.Alarm, Name: string(a.Kind),
				Text: fmt.Sprintf("the alarm %s was raised at %v", a.Kind, a.At), Detail: a.Log + ": " + a.What, Advice: a.Kind.Next(),
			})
		}
	}
	return findings, err
}

// levelOf returns the level of an alarm. Upcoming expiries, and changes that the admins may
// have intended, are only warnings.
func levelOf(kind monitor.Kind) health.Level {
	switch kind {
	case monitor.PolicyExpires, monitor.KeyExpires, monitor.ExemptionEnds, monitor.LooserIndex, monitor.NextLog, monitor.UnexpectedPolicy:
		return health.Warning
	default:
		return health.Problem
	}
}

// reportAlarms sends the alarms about the monitor's first log to the coordinators on the
// bus at s.NATS, until ctx ends. It returns no error, because a failure of that bus must
// not stop the monitor.
func reportAlarms(ctx context.Context, s settings.Monitor, log *slog.Logger) {
	s.Logs = s.Logs[:1] // do not disclose the alarms of other logs
	// Setting Connecting makes Connect keep retrying while the bus does not know the
	// monitor's key.
	config := bus.Config{
		URL: s.NATS.URL, CAFile: s.NATS.CA, SeedFile: s.NATS.Seed, Identity: bus.Identity{Role: bus.RoleMonitor, Name: s.Name},
		Logger: log, Connecting: func(error) {},
	}
	conn, err := bus.Connect(ctx, config)
	for err != nil {
		log.WarnContext(ctx, "alarms are not reported to the coordinators", slog.Any("reason", err))
		if retry.Sleep(ctx, time.Minute) != nil {
			return
		}
		conn, err = bus.Connect(ctx, config)
	}
	defer conn.Close()
	_ = conn.KeepReporting(ctx, health.ThisInstance(s.Metrics), func(context.Context) bus.Health { // ends only with ctx
		return bus.Health{Findings: health.WithoutDetails(Findings(s, time.Now()))}
	})
}
