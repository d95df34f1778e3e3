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
	"github.com/reprosign/reprosign/internal/admin/doctor"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/service/health"
)

// withResult runs work, which prints human-readable messages and returns a JSON document.
// If output is "json", the messages are redirected to standard error, and the document is
// printed to standard output unless work fails. Otherwise the document is discarded.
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

// interactive reports whether standard input is a terminal.
func (a *app) interactive() bool {
	f, ok := a.stdin.(*os.File)
	return ok && console.IsTerminal(f)
}

// confirm asks a yes/no question at the terminal, and reports whether the answer is yes.
// defaultAnswer, "yes" or "no", applies if the user only presses Enter.
func confirm(ctx context.Context, question, defaultAnswer string) (bool, error) {
	answer, err := input.AskLine(ctx, fmt.Sprintf("%s [%s]", question, defaultAnswer))
	answer = cmp.Or(answer, defaultAnswer)
	return err == nil && (answer == "yes" || answer == "y"), err
}

// readPassphrase reads a passphrase from file, the value of the named flag. If file is
// empty, it prompts with question at the terminal, and asks for a repetition if isNew is
// true. The result is raw text for package input to interpret.
func readPassphrase(ctx context.Context, file, flag, question string, isNew bool) ([]byte, error) {
	if file != "" {
		if err := config.CheckSecretFlag(strings.TrimPrefix(flag, "--"), file); err != nil {
			return nil, failure.New(failure.Usage, err)
		}
		return config.ReadPassphraseFile(file)
	}
	text, err := input.AskSecret(ctx, question)
	if errors.Is(err, input.ErrNoTerminal) {
		return nil, failure.Usagef("%s is required, and there is no terminal to prompt for it; name a file of mode 0600 with %s", question, flag)
	}
	if err != nil || !isNew {
		return text, err
	}
	again, err := input.AskSecret(ctx, "The same again")
	if err == nil && !bytes.Equal(text, again) {
		err = errors.New("the two passphrases differ")
	}
	return text, err
}

// watchHealth prints warnings about conditions that prevent signing and about upcoming
// expiries, now and until stop is called.
func (a *app) watchHealth(ctx context.Context, conn *bus.Conn) (stop func()) {
	return query.WatchHealth(ctx, conn, a.printWarning)
}

// printWarning prints a health finding to standard error as a warning.
func (a *app) printWarning(f health.Finding) { a.printFinding("warning", f) }

// printFinding prints f and its advice. word is the label of the line, such as "warning".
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

// supervise runs programs until ctx is done. It prints when all of them are ready, or the
// problems if they are not.
func (a *app) supervise(ctx context.Context, dir string, programs []process.Kept) error {
	ready := func() { a.PrintStep("ok", "all processes are ready") }
	report := func(f health.Finding) {
		// It is an error if signing has stopped, or if a process has a problem. All other
		// findings are warnings.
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
		if i == len(programs)-1 { // start watching last, so that unstarted processes are not reported as late
			stopWatching = doctor.Watch(ctx, dir, programs, ready, report)
		}
	})
}

// progress records which progress messages were printed, so that they are not repeated.
type progress struct {
	mu      sync.Mutex
	reasons map[string]string    // last reason printed, by the subject of the wait
	due     map[string]time.Time // time of the next progress line, by transfer
}

// Without a terminal, the progress of a download or upload is printed first after
// firstProgress, and then at intervals of nextProgress.
const (
	firstProgress = 15 * time.Second
	nextProgress  = time.Minute
)

// showProgress returns the callback that shows the events of a client on standard error. At
// a terminal, a.display shows activities, transfers and awaited releases in place. If
// a.display is nil, activities are not shown, a long transfer gets an occasional line, and
// only unusual reasons for waiting are printed.
func (a *app) showProgress() publisher.Progress {
	return func(e publisher.Event) {
		switch e.Kind {
		case publisher.Activity:
			a.display.Activity(e.Text)
			a.progress.endTransfers()
		case publisher.Transfer:
			a.display.Activity(e.Text)
			if a.display == nil && a.progress.lineIsDue(e.Subject, time.Now()) {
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

// lineIsDue reports whether a progress line for transfer is due at now, and if so schedules
// the next line. It is used when there is no terminal. The first call for a transfer starts
// its timer.
func (p *progress) lineIsDue(transfer string, now time.Time) bool {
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

// endTransfers forgets all transfers, so that a later transfer with the same name starts a
// new timer.
func (p *progress) endTransfers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.due)
}

// reportWaiting prints why the command as a whole is waiting.
func (a *app) reportWaiting(reason string) { a.reportWaitingOn("", reason) }

// reportWaitingOn prints why the command is waiting for subject, unless it has just printed
// the same reason for that subject. An empty subject stands for the whole command.
func (a *app) reportWaitingOn(subject, reason string) {
	reason = strings.TrimPrefix(reason, "waiting ") // the line begins with that word already
	p := &a.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reasons[subject] == reason {
		return
	}
	if p.reasons == nil {
		p.reasons = map[string]string{}
	}
	p.reasons[subject] = reason
	if subject != "" {
		reason = subject + ": " + reason
	}
	a.Say("waiting", reason)
}

// shellPath returns path quoted for a shell where necessary. A path below the working
// directory is made relative.
func shellPath(path string) string { return words.Shell(pathArgument(path)) }

// pathArgument is like [shellPath], but does not quote the result.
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
