package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/words"
)

// progress is one line on a terminal that tells what is waited for. Elsewhere
// it shows nothing.
type progress struct {
	mu    sync.Mutex
	out   io.Writer // nil shows nothing
	width int

	transfer string    // the last one that was written to a log
	logged   time.Time // when
}

func (a *app) progressLine() *progress {
	p := &progress{}
	if f, ok := a.stderr.(*os.File); ok && isTerminal(f) {
		p.out = f
		if width, _, err := term.GetSize(int(f.Fd())); err == nil {
			p.width = width
		}
	}
	a.reasons.mu.Lock()
	defer a.reasons.mu.Unlock()
	a.reasons.line = p
	return p
}

// showProgress returns the callback that shows the events of a client on standard error.
func (a *app) showProgress() publisher.Progress {
	line := a.progressLine()
	return func(e publisher.Event) {
		switch e.Kind {
		case publisher.Activity:
			line.show(e.Text)
		case publisher.Transfer:
			if line.show(e.Text); line.dueInLog(e.Subject) {
				a.say("progress", e.Text)
			}
		case publisher.Waiting:
			a.waitingOn(e.Subject, e.Text)
		case publisher.Hint:
			line.clear()
			a.hint("%s", e.Text)
		case publisher.Warning:
			line.clear()
			a.warn("%s", e.Text)
		}
	}
}

// show replaces the line.
func (p *progress) show(what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out == nil {
		return
	}
	line := []rune(words.Plain(what))
	if most := max(p.width-1, 20); len(line) > most {
		line = append(line[:most-1], '…')
	}
	fmt.Fprintf(p.out, "\r\x1b[K%s", string(line))
}

// dueInLog reports whether a transfer needs a line of its own. Without a terminal it gets one when
// it begins, and then one every ten seconds.
func (p *progress) dueInLog(transfer string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out != nil || transfer == p.transfer && time.Since(p.logged) < 10*time.Second {
		return false
	}
	p.transfer, p.logged = transfer, time.Now()
	return true
}

// clear removes the line, for what is printed after it.
func (p *progress) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out != nil {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}

// reasons remembers what a person was last told about each thing that the command waits for.
type reasons struct {
	mu   sync.Mutex
	last map[string]string // by what is waited for
	line *progress         // on the terminal, if there is one
}

// waitingFor tells why the command as a whole waits.
func (a *app) waitingFor(reason string) { a.waitingOn("", reason) }

// waitingOn tells why the command waits for one thing, unless it has just said so.
func (a *app) waitingOn(what, reason string) {
	reason = strings.TrimPrefix(reason, "waiting ") // the line begins with that word already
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
