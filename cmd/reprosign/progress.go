package main

import (
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/term"

	"github.com/reprosign/reprosign/internal/publisher"
)

// progress is one line on a terminal that tells what is waited for. Elsewhere
// it shows nothing.
type progress struct {
	mu    sync.Mutex
	out   io.Writer // nil shows nothing
	width int
	all   int
	ready int
}

func (a *app) newProgress(all int) *progress {
	p := &progress{all: all}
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
	line := a.newProgress(0)
	return func(e publisher.Event) {
		switch e.Kind {
		case publisher.Activity:
			line.show(e.Text)
		case publisher.Waiting:
			if e.Subject == "" {
				a.waitingFor(e.Text)
			} else {
				a.waitingOn(e.Subject, e.Text)
			}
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
	if p.all > 0 {
		what = fmt.Sprintf("%d of %d done; %s", p.ready, p.all, what)
	}
	line := []rune(plain(what))
	if most := max(p.width-1, 20); len(line) > most {
		line = append(line[:most-1], '…')
	}
	fmt.Fprintf(p.out, "\r\x1b[K%s", string(line))
}

// clear removes the line, for what is printed after it.
func (p *progress) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out != nil {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}
