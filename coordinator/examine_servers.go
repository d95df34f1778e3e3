package coordinator

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/internal/service/health"
)

// busGrace is how long the bus's streams may be unavailable before that is reported. The
// bus may be restarting for a new policy, or electing a leader.
const busGrace = 15 * time.Second

// servers holds the last known state of the bus and database servers.
type servers struct {
	mu       sync.Mutex
	bus      []health.Server
	database []health.Server
	// interrupted is the last time at which an outage may have kept other parties' reports
	// from arriving.
	interrupted time.Time
}

func (s *servers) markInterrupted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupted = time.Now()
}

// wereInterrupted reports whether the last outage is so recent that it may explain a
// missing report.
func (s *servers) wereInterrupted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.interrupted) < health.SilentAfter
}

// setBus records the state of the bus servers. found must list them in the same order in
// every call.
func (s *servers) setBus(found []health.Server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, before := range s.bus {
		if before.Works() && !found[i].Works() { // its clients must reconnect to another server
			s.interrupted = time.Now()
		}
	}
	s.bus = found
}

// setDatabase records the state of the database servers. The lack of a primary that can
// confirm commits counts as an outage.
func (s *servers) setDatabase(found []health.Server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(found, func(s health.Server) bool { return s.Primary && !s.Unconfirmed }) {
		s.interrupted = time.Now()
	}
	s.database = found
}

func (e *Examiner) busFindings() []health.Finding {
	e.servers.mu.Lock()
	defer e.servers.mu.Unlock()
	return health.OfBus(e.servers.bus, e.config.Bus.Connected(), e.config.Key.Name(), time.Now())
}

func (e *Examiner) databaseFindings() []health.Finding {
	e.servers.mu.Lock()
	defer e.servers.mu.Unlock()
	if e.hasPrivateDatabase() {
		return health.OfPrivateDatabase(e.servers.database, e.config.Key.Name(), time.Now())
	}
	return health.OfDatabase(e.servers.database, e.config.Key.Name(), time.Now())
}

// hasPrivateDatabase reports whether the coordinator runs the database itself, on a disk that it can see.
func (e *Examiner) hasPrivateDatabase() bool { return e.config.Directories[health.DatabaseDisk] != "" }

// examineStreams reports if the bus cannot store messages, or if a server's copy of the
// streams (the bus's stored tasks and votes) is behind. It records a failed check as an
// outage in e.servers.
func (e *Examiner) examineStreams(ctx context.Context) []health.Finding {
	behind, err := e.config.Bus.CheckStreams(ctx)
	bus := e.busFindings()
	if err != nil {
		e.servers.markInterrupted()
		// Report nothing during busGrace, or if a finding about the bus servers is
		// already as severe.
		if time.Since(e.lastStreamsOK) < busGrace || health.Worst(bus) == health.Stopped {
			return nil
		}
		return []health.Finding{{
			Level: health.Stopped, Topic: health.Bus, Name: "streams", Text: "the bus cannot store tasks and votes", Detail: err.Error(),
			Advice: "start a majority of its servers, and restart any server whose disk was full; lost streams then come back by themselves",
		}}
	}
	e.lastStreamsOK = time.Now()
	// Report nothing if no server is behind, if a finding about the bus servers is
	// already as severe, or after a recent outage.
	if len(behind) == 0 || health.Worst(bus).AtLeast(health.Problem) || e.servers.wereInterrupted() {
		return nil
	}
	return []health.Finding{{
		Level: health.Problem, Topic: health.Bus, Name: "streams", Role: health.RoleBus, Party: behind[0], Detail: behind[0],
		Text: "a server of the bus does not keep its copy of the streams", Advice: "check its disk, and its connections to the other servers",
	}}
}
