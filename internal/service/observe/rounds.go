package observe

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// roundTimeout is how long a round of work may take before the process counts as hung. The
// operations within a round have much shorter timeouts.
const roundTimeout = 15 * time.Minute

// Rounds detects that a process hangs. The process does its work in rounds, each of which
// should end soon, with or without an error. If a round does not end, only a restart helps.
// The zero value is ready for use.
type Rounds struct {
	mu sync.Mutex
	// the ID of the most recently begun round
	last    int
	running map[int]round
}

type round struct {
	name  string
	since time.Time
}

// Begin starts a round with a name. Call end when the round is over.
func (r *Rounds) Begin(name string) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running == nil {
		r.running = map[int]round{}
	}
	r.last++
	id := r.last
	r.running[id] = round{name, time.Now()}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.running, id)
	}
}

// Check is a check for [Options].Live. It fails while a round takes too long.
func (r *Rounds) Check(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, round := range r.running {
		if took := time.Since(round.since); took > roundTimeout {
			return fmt.Errorf("%s has been hanging since %s", round.name, round.since.UTC().Format(time.RFC3339))
		}
	}
	return nil
}
