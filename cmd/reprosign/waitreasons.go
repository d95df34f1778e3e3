package main

import (
	"strings"
	"sync"
)

// reasons remembers what a person was last told about each thing that the command waits for.
type reasons struct {
	mu   sync.Mutex
	last map[string]string // by what is waited for
	line *progress         // on the terminal, if there is one
}

// waitingFor tells why the command as a whole waits. The line begins with "waiting" already.
func (a *app) waitingFor(reason string) { a.waitingOn("", strings.TrimPrefix(reason, "waiting ")) }

// waitingOn tells why the command waits for one thing, unless it has just said so.
func (a *app) waitingOn(what, reason string) {
	r := &a.reasons
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last[what] == reason {
		return
	}
	if r.last == nil {
		r.last = map[string]string{}
	}
	r.last[what] = reason
	if r.line != nil {
		r.line.clear()
	}
	if what != "" {
		reason = what + ": " + reason
	}
	a.say("waiting", reason)
}
