package signer

import (
	"maps"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// pendingTime is how long the signer reserves the names in a decision that has not reached the log.
	// A decision arrives much sooner. If it got lost, its names must not block other releases for ever.
	pendingTime = 10 * time.Minute
	// sweepEvery is the minimum number of new names between two sweeps, which delete old
	// reservations.
	sweepEvery = 1 << 12
)

// pending reserves the file names of decisions that are not in the log yet. The log
// prevents a second content under a name, but only once it has the first decision. Until
// then, for at most pendingTime, pending keeps this process from deciding one.
type pending struct {
	mu             sync.Mutex
	names          map[suiteName]reservation
	lastReserved   attest.Time // the time of the last reservation; sweeps use it as the current time
	sweepAt        int         // the number of names that triggers the next sweep
	activeRequests int         // how many requests are between begin and end

	// qualified lists the reserved names that are qualified, such as
	// hello@1.2@amd64@SHA256SUMS, so that checkSpelling can find them by their short name.
	qualified map[translog.SpellingKey][]string
}

type suiteName struct{ suite, name string }

type reservation struct {
	sha256  attest.Digest
	source  string
	version string // of the source
	until   attest.Time
}

// decidedNames is the part of a view of the log that pending uses.
type decidedNames interface {
	DecidedFile(suite, name string) (sha256 attest.Digest, ok bool)
}

// begin registers a request that will reserve names after checking them against log, its
// view of the log. The request must call end after its last call of reserve.
//
// From time to time, begin deletes expired reservations. It also deletes the names that are
// in the log, but only if no other request is active, because that request's older view may
// lack them.
func (p *pending) begin(log decidedNames) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.names) >= p.sweepAt {
		maps.DeleteFunc(p.names, func(n suiteName, reserved reservation) bool {
			_, logged := log.DecidedFile(n.suite, n.name)
			expired := reserved.until <= p.lastReserved
			return expired || (logged && p.activeRequests == 0)
		})
		p.sweepSpellings()
		p.sweepAt = 2*len(p.names) + sweepEvery
	}
	p.activeRequests++
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.activeRequests--
	}
}

// reserve reserves the names of a release's artifacts for pendingTime, all or none. It
// returns a refusal if a name is reserved for different content or another source, or fails
// [pending.checkSpelling].
func (p *pending) reserve(suite, source, version string, artifacts attest.Artifacts, at attest.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range artifacts {
		reserved, taken := p.names[suiteName{suite, a.Name}]
		differs := reserved.sha256 != a.SHA256 || reserved.source != source
		if taken && reserved.until > at && differs {
			return refusal(bus.KindNotReady, "the file name %s was decided a moment ago with other content or for another source; "+
				"once that is in the log, or in %v at the latest, this can be judged", a.Name, pendingTime)
		}
		if err := p.checkSpelling(suite, translog.NamedFile{Source: source, Version: version, Name: a.Name, SHA256: a.SHA256}, at); err != nil {
			return err
		}
	}
	p.lastReserved = at
	for _, a := range artifacts {
		p.names[suiteName{suite, a.Name}] = reservation{a.SHA256, source, version, at.Add(pendingTime)}
		p.recordSpelling(suite, source, a.Name)
	}
	return nil
}
