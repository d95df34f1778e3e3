package health

import (
	"fmt"
	"time"

	"github.com/reprosign/reprosign/internal/base/words"
)

// LongWait is how long a normally quick step may be pending before it is reported.
const LongWait = time.Minute

// Wait describes the releases, indexes or approvals (one of these kinds) that have been
// waiting too long for the same step.
type Wait struct {
	Kind  string // release, index or approval
	For   string // the step; it completes the phrase "waits for"
	Count int

	// These fields describe the item that has waited longest.
	Name   string
	Reason string // public; may be empty
	Age    time.Duration
}

// Finding returns a warning about the wait. The cause is unknown, so it names no party.
func (w Wait) Finding() Finding {
	f := Finding{
		Level: Warning, Topic: Releases, Name: w.Kind + " waits for " + w.For,
		Text:   fmt.Sprintf("%s %s has waited %v for %s", w.Kind, words.Plain(w.Name), w.Age.Round(time.Second), w.For),
		Advice: "fix the other findings first; if there are none, the coordinator's log has the cause",
	}
	if w.Count > 1 {
		f.Text += fmt.Sprintf(" (and %d more)", w.Count-1)
	}
	if w.Reason != "" {
		f.Text += ": " + words.Plain(w.Reason)
	}
	return f
}
