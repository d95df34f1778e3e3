package console

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// errorWithCommands is an error whose message has lines that are shell commands.
type errorWithCommands interface {
	error
	IsCommand(line string) bool
}

// errorWithLines is an error whose last piece of advice is to paste the returned lines into
// a file.
type errorWithLines interface {
	error
	LinesToPaste() []string
}

// Report prints err to standard error, followed by hints with the advice that
// [failure.Advise] attached to it.
func (c *Console) Report(err error) {
	withCommands, hasCommands := errors.AsType[errorWithCommands](err)
	for line := range strings.Lines(err.Error()) {
		if command := strings.TrimSpace(line); hasCommands && withCommands.IsCommand(command) {
			fmt.Fprintln(c.Stderr, "  "+words.HideSecrets(command)) // without a label, so that it can be pasted
			continue
		}
		c.Say("error", strings.TrimRight(line, "\n"))
	}
	for _, advice := range failure.Advice(err) {
		c.Say("hint", advice)
	}
	if withLines, ok := errors.AsType[errorWithLines](err); ok {
		for _, line := range withLines.LinesToPaste() {
			fmt.Fprintln(c.Stderr, words.Plain(line))
		}
	}
}

// ReportButWorst prints all failures except the most severe, which it returns; see [Worst].
func (c *Console) ReportButWorst(failures []error, statusOf func(error) int) error {
	worst := Worst(failures, statusOf)
	for _, err := range failures {
		if !errors.Is(worst, err) { // worst may join several errors
			c.Report(err)
		}
	}
	return worst
}

// severity lists exit statuses from the most severe to the least.
var severity = []int{failure.Unverified, failure.Refused, failure.Denied, failure.Failed, failure.Unavailable, failure.Interrupted, failure.Timeout, failure.OK}

// Worst returns the first of failures with the most severe exit status, according to
// statusOf. If none has a ranked status, it returns all of them joined.
func Worst(failures []error, statusOf func(error) int) error {
	for _, code := range severity {
		if i := slices.IndexFunc(failures, func(err error) bool { return statusOf(err) == code }); i >= 0 {
			return failures[i]
		}
	}
	return errors.Join(failures...)
}

// Main calls run with a context that SIGINT and SIGTERM cancel, and returns the exit
// status. If run fails after a signal, the status is [failure.Interrupted].
func Main(run func(context.Context) int) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the program at once
	status := run(ctx)
	if status != failure.OK && ctx.Err() != nil {
		return failure.Interrupted
	}
	return status
}
