package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/prompt"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/operate/doctor"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/service/health"
)

// withResult runs work that explains itself to a person as it goes. With the output json, this text
// goes to standard error, and the result of the work to standard output.
func (a *app) withResult(output string, work func() (any, error)) error {
	stdout := a.Stdout
	if output == "json" {
		a.Stdout = a.Stderr
	}
	result, err := work()
	a.Stdout = stdout
	if err != nil || output != "json" {
		return err
	}
	return a.PrintJSON(result)
}

// interactive reports whether a person types the input.
func (a *app) interactive() bool {
	f, ok := a.stdin.(*os.File)
	return ok && console.IsTerminal(f)
}

// confirm asks a question at the terminal. Usual is "yes" or "no": the answer of Enter alone.
func confirm(ctx context.Context, question, defaultAnswer string) (bool, error) {
	answer, err := prompt.Line(ctx, fmt.Sprintf("%s [%s]", question, defaultAnswer))
	answer = cmp.Or(answer, defaultAnswer)
	return err == nil && (answer == "yes" || answer == "y"), err
}

// readPassphrase reads a passphrase from a file, or asks for it if no file is named. Flag is the
// one that names the file. A new passphrase is typed twice. The result is for package secrettext.
func readPassphrase(ctx context.Context, file, flag, question string, isNew bool) ([]byte, error) {
	if file != "" {
		if err := config.CheckSecretFlag(strings.TrimPrefix(flag, "--"), file); err != nil {
			return nil, failure.New(failure.Usage, err)
		}
		return config.ReadPassphraseFile(file)
	}
	text, err := prompt.Secret(ctx, question)
	if errors.Is(err, prompt.ErrNoTerminal) {
		return nil, failure.Usagef("%s is required, and there is no terminal to prompt for it; name a file of mode 0600 with %s", question, flag)
	}
	if err != nil || !isNew {
		return text, err
	}
	again, err := prompt.Secret(ctx, "The same again")
	if err == nil && !bytes.Equal(text, again) {
		err = errors.New("the two passphrases differ")
	}
	return text, err
}

// watchHealth warns of what stops signing or ends soon, now and until stop is called.
func (a *app) watchHealth(ctx context.Context, conn *bus.Conn) (stop func()) {
	return query.WatchHealth(ctx, conn, a.printWarning)
}

// printWarning prints a finding to standard error.
func (a *app) printWarning(f health.Finding) { a.printFinding("warning", f) }

func (a *app) printFinding(word string, f health.Finding) {
	text := f.Summary()
	if f.Level == health.Stopped && f.Topic != health.Process {
		text += "; " + health.Consequence(f)
	}
	a.Say(word, text)
	if f.Advice != "" {
		a.Say("hint", f.Advice)
	}
}

// supervise runs programs until ctx ends. It says when all are ready, and what is wrong if they are not.
func (a *app) supervise(ctx context.Context, dir string, programs []process.Kept) error {
	ready := func() { a.PrintStep("ok", "all processes are ready") }
	report := func(f health.Finding) {
		if f.Level == health.Stopped || f.Topic == health.Process && f.Level == health.Problem {
			a.printFinding("error", f)
		} else {
			a.printWarning(f)
		}
	}
	stopWatching := func() {}
	defer func() { stopWatching() }()
	return process.Keep(ctx, a.Stdout, programs, func(i int) {
		a.Say("progress", fmt.Sprintf("starting %s (%d of %d)", programs[i].Name, i+1, len(programs)))
		if i == len(programs)-1 { // a process that waits for its turn is not late
			stopWatching = doctor.Watch(ctx, dir, programs, ready, report)
		}
	})
}

// progress remembers what a person was told of the work, so that it is not repeated.
type progress struct {
	mu      sync.Mutex
	reasons map[string]string    // the last one, by what is waited for
	due     map[string]time.Time // when each transfer gets its next line in a log
}

// Without a terminal, a transfer gets its first line after firstProgress, and then one every nextProgress.
const (
	firstProgress = 15 * time.Second
	nextProgress  = time.Minute
)

// showProgress returns the callback that shows the events of a client on standard error.
func (a *app) showProgress() publisher.Progress {
	return func(e publisher.Event) {
		switch e.Kind {
		case publisher.Activity:
			a.display.Activity(e.Text)
			a.progress.endTransfers()
		case publisher.Transfer:
			a.display.Activity(e.Text)
			if a.display == nil && a.progress.dueInLog(e.Subject, time.Now()) {
				a.Say("progress", e.Text)
			}
		case publisher.Waiting:
			if a.display != nil && e.Release != nil {
				a.display.Follow(e.Release)
			} else if !e.Routine {
				a.reportWaitingOn(e.Subject, e.Text)
			}
		case publisher.Followed:
			if e.Release != nil {
				a.display.Remove(e.Release)
			}
		case publisher.Note:
			a.Notef("%s", e.Text)
		case publisher.Hint:
			a.Hintf("%s", e.Text)
		case publisher.Warning:
			a.Warnf("%s", e.Text)
		}
	}
}

// dueInLog reports whether a transfer has taken so long that it needs a line in a log.
func (p *progress) dueInLog(transfer string, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.due == nil {
		p.due = map[string]time.Time{}
	}
	due, hasBegun := p.due[transfer]
	if !hasBegun {
		p.due[transfer] = now.Add(firstProgress)
		return false
	}
	if now.Before(due) {
		return false
	}
	p.due[transfer] = now.Add(nextProgress)
	return true
}

// endTransfers makes a later transfer of the same name begin anew.
func (p *progress) endTransfers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.due)
}

// reportWaiting tells why the command as a whole waits.
func (a *app) reportWaiting(reason string) { a.reportWaitingOn("", reason) }

// reportWaitingOn tells why the command waits for one thing, unless it has just said so.
func (a *app) reportWaitingOn(what, reason string) {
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
	a.Say("waiting", reason)
}

// shellPath quotes a path for a shell where that is needed. A path below the working directory is shortened.
func shellPath(path string) string { return words.Shell(pathArgument(path)) }

// pathArgument is [shellPath] without the quotes.
func pathArgument(path string) string {
	if dir, err := os.Getwd(); err == nil {
		if rest, ok := strings.CutPrefix(path, dir+"/"); ok {
			path = rest
		}
	}
	if strings.HasPrefix(path, "-") { // it would be a flag
		path = "./" + path
	}
	return path
}
