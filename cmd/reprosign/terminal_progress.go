package main

import (
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/internal/publisher"
)

// progress remembers what a person was told of the work, so that it is not repeated.
type progress struct {
	mu       sync.Mutex
	reasons  map[string]string // the last one, by what is waited for
	transfer string            // the last one that was written to a log
	logged   time.Time         // when
}

// showProgress returns the callback that shows the events of a client on standard error.
func (a *app) showProgress() publisher.Progress {
	return func(e publisher.Event) {
		switch e.Kind {
		case publisher.Activity:
			a.display.Activity(e.Text)
		case publisher.Transfer:
			a.display.Activity(e.Text)
			if a.display == nil && a.progress.dueInLog(e.Subject) {
				a.say("progress", e.Text)
			}
		case publisher.Waiting:
			if a.display != nil && e.Release != nil {
				a.display.Follow(e.Release)
			} else {
				a.waitingOn(e.Subject, e.Text)
			}
		case publisher.Followed:
			if e.Release != nil {
				a.display.Remove(e.Release)
			}
		case publisher.Hint:
			a.hint("%s", e.Text)
		case publisher.Warning:
			a.warn("%s", e.Text)
		}
	}
}

// dueInLog reports whether a transfer needs a line of its own. Without a terminal it gets one when
// it begins, and then one every ten seconds.
func (p *progress) dueInLog(transfer string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if transfer == p.transfer && time.Since(p.logged) < 10*time.Second {
		return false
	}
	p.transfer = transfer
	p.logged = time.Now()
	return true
}

// waitingFor tells why the command as a whole waits.
func (a *app) waitingFor(reason string) { a.waitingOn("", reason) }

// waitingOn tells why the command waits for one thing, unless it has just said so.
func (a *app) waitingOn(what, reason string) {
	reason = strings.TrimPrefix(reason, "waiting ") // the line begins with that word already
	p := &a.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reasons[what] == reason {
		return
	}
	if p.reasons == nil {
		p.reasons = map[string]string{}
	}
	p.reasons[what] = reason
	if what != "" {
		reason = what + ": " + reason
	}
	a.say("waiting", reason)
}
