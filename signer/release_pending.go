package signer

import (
	"maps"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/spelling"
)

const (
	// pendingTime is how long the signer remembers the names in a decision that
	// has not come back in the log: longer than a decision is on its way, and not
	// so long that one which got lost is in the way of another release.
	pendingTime = 10 * time.Minute
	// sweepEvery is how many names there may be before old ones are looked for.
	sweepEvery = 1 << 12
)

// pending are file names in decisions that are on their way into the log. Once
// they are there the log keeps two contents from one name; before, this does.
type pending struct {
	mu    sync.Mutex
	names map[suiteName]claimed
	last  attest.Time // of the last claim
	sweep int         // number of names at which old ones are looked for
	views int         // of the log, by which names may still be claimed

	qualified map[spelling.Key][]string // the qualified names among names
}

type suiteName struct{ suite, name string }

type claimed struct {
	sha256  attest.Digest
	source  string
	version string // of the source
	until   attest.Time
}

// decidedNames is the log.
type decidedNames interface {
	DecidedFile(suite, name string) (sha256 attest.Digest, ok bool)
}

// begin is called with the view of the log by which names will be claimed, and end after the last
// claim. It forgets names that have expired. It also forgets those that the log has, unless an
// earlier view, which may lack them, is still in use.
func (p *pending) begin(log decidedNames) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.names) >= p.sweep {
		maps.DeleteFunc(p.names, func(n suiteName, c claimed) bool {
			_, logged := log.DecidedFile(n.suite, n.name)
			return c.until <= p.last || logged && p.views == 0
		})
		p.sweepSpellings()
		p.sweep = 2*len(p.names) + sweepEvery
	}
	p.views++
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.views--
	}
}

// claim takes the names of a release's artifacts, all or none.
func (p *pending) claim(suite, source, version string, artifacts attest.Artifacts, at attest.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range artifacts {
		c, taken := p.names[suiteName{suite, a.Name}]
		if taken && c.until > at && (c.sha256 != a.SHA256 || c.source != source) {
			return refusal(bus.KindNotReady, "the file name %s was decided a moment ago with other content or for another source; "+
				"once that is in the log, or in %v at the latest, this can be judged", a.Name, pendingTime)
		}
		if err := p.checkSpelling(suite, spelling.File{Source: source, Version: version, Name: a.Name, SHA256: a.SHA256}, at); err != nil {
			return err
		}
	}
	p.last = at
	for _, a := range artifacts {
		p.names[suiteName{suite, a.Name}] = claimed{a.SHA256, source, version, at.Add(pendingTime)}
		p.noteSpelling(suite, source, a.Name)
	}
	return nil
}
