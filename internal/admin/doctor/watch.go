package doctor

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

const (
	// The pause between two polls grows from firstPause to longestPause.
	firstPause   = 50 * time.Millisecond
	longestPause = 2 * time.Second
	// A finding is reported after it has lasted for findingGrace, or at once if all
	// processes are ready. A process that is not ready is reported after startGrace,
	// because it needs some seconds to start on a busy machine.
	findingGrace = 3 * time.Second
	startGrace   = 20 * time.Second
)

// Watch polls the health checks of programs, which belong to the installation in dir, until
// stop is called or ctx ends. It calls ready when all programs with health checks have
// become ready, and again when they recover from a reported outage.
//
// It calls report once each time that one of these appears and lasts: a fault that stops
// signing, a process that is not ready, or a warning about the policy, a key or a
// certificate. The callbacks are never called concurrently.
func Watch(ctx context.Context, dir string, programs []process.Kept, ready func(), report func(health.Finding)) (stop func()) {
	in, _ := readInstallation(dir) // Without its settings, only the programs' own findings are reported.
	var services []service
	for _, p := range programs {
		if p.Health != "" {
			services = append(services, service{name: p.Name, address: p.Health, startAdvice: "its log lines above say why it does not start"})
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		w := watcher{in: in, ready: ready, report: report}
		pauses := retry.Pauses{First: firstPause, Longest: longestPause}
		for {
			answers := queryAll(ctx, services)
			if ctx.Err() != nil {
				return
			}
			w.update(answers, time.Now())
			if !w.reportedReady && !w.reportedOutage {
				pauses.Reset() // poll quickly, because the user is waiting for the first result
			}
			if pauses.Wait(ctx) != nil {
				return
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// watcher holds the state from which [Watch] decides when to call its callbacks.
type watcher struct {
	in     installation
	ready  func()
	report func(health.Finding)

	active                        map[findingKey]findingState
	reportedReady, reportedOutage bool // whether readiness or an outage was reported last
}

// findingKey identifies a finding across polls. It omits the text, which may change while
// the fault persists.
type findingKey struct {
	level health.Level
	topic health.Topic
	name  string
}

// findingState records when a finding first appeared, and whether it has been reported.
type findingState struct {
	since    time.Time
	reported bool
}

// update processes the answers of one poll and calls the callbacks. A new finding is
// reported after its grace period, or at once if all processes are ready.
func (w *watcher) update(answers []answer, now time.Time) {
	ready := true
	var findings []health.Finding
	for _, a := range answers {
		ready = ready && a.err == nil && a.state.Ready()
		if a.awaitsAdmission() {
			findings = append(findings, awaitingAdmission(a.name))
			continue
		}
		findings = append(findings, a.findings()...)
	}
	// Rebuild w.active from this poll. A finding that has gone is forgotten, and so is
	// reported again if it returns.
	before := w.active
	w.active = map[findingKey]findingState{}
	for _, f := range health.Merge(w.in.explainDatabase(findings)) {
		// Keep only the findings that [Watch] reports: those that concern all users, and
		// faults of a process.
		if !f.ForEverybody() && (f.Topic != health.Process || f.Level == health.OK) {
			continue
		}
		key := findingKey{f.Level, f.Topic, f.Name}
		grace := findingGrace
		if f.Topic == health.Process {
			grace = startGrace
		}
		s, known := before[key]
		if !known {
			s.since = now
		}
		if !s.reported && (ready || now.Sub(s.since) >= grace) {
			s.reported = true
			w.report(f)
			// This is an outage, so w.ready is called again when the processes are ready.
			if f.Level == health.Stopped || f.Topic == health.Process {
				w.reportedReady = false
				w.reportedOutage = true
			}
		}
		w.active[key] = s
	}
	if ready && !w.reportedReady {
		w.reportedReady = true
		w.reportedOutage = false
		w.ready()
	}
}

// awaitsAdmission reports whether the service is a rebuilder that the bus does not know.
func (a answer) awaitsAdmission() bool {
	return a.role() == health.RoleRebuilder && slices.ContainsFunc(a.state.Failing, func(check string) bool { return strings.Contains(check, bus.NotAddedYet) })
}

// awaitingAdmission returns the finding for a rebuilder that the bus does not know. It is
// only a warning, because a new operator starts the rebuilder before the admins add it.
func awaitingAdmission(name string) health.Finding {
	return health.Finding{
		Level: health.Warning, Topic: health.Process, Name: name, Text: "the rebuilder waits until the admins have added it to the policy",
		Advice: "leave it running; if it has worked before, the admins have replaced or removed its keys: see docs/operate/lost-key.md",
	}
}
