package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/retry"
)

const (
	// askAgain is the least pause before asking again for what is not known yet; up
	// to as much again is added, so that many that wait do not ask at once.
	askAgain = 2 * time.Second
	// longestQuestion bounds how late a changed reason is shown, in seconds: a coordinator
	// answers early only when the release has reached the state.
	longestQuestion = 3
	// followedAtOnce bounds the releases that are followed at one time; a coordinator
	// lets some 2,000 questions wait, everybody's together.
	followedAtOnce = 128
)

// waiting is what the flags of wait say.
type waiting struct {
	until    string // agreed, logged or signed
	timeout  time.Duration
	output   string
	evidence string // directory for bundles
	trust    evidence.Trust
}

func (a *app) waitCommand() *cobra.Command {
	var w waiting
	cmd := &cobra.Command{
		Use:   "wait RELEASE|SHA256|FILE|DIRECTORY|INDEX…",
		Short: "Wait until releases are signed, and verify the evidence",
		Long: `Wait until releases are signed, and verify their evidence here, against the pinned policy of --trust. If a
release expires, the command goes on with its next attempt.

A directory means all packages and programs in it. A Release file or a pacman database means all packages
that it lists; reprosign index check shows which of them are covered by decisions.

With --for=agreed and --for=logged the command returns earlier. Before a release is signed there is no
evidence to verify: the result is what the coordinator says, and a warning reminds you of that.

A file or digest that is unknown may belong to a release that is not decided yet, so the command waits.
--timeout=0 looks once, and a negative value waits for a week. -o github also writes to $GITHUB_OUTPUT and
$GITHUB_STEP_SUMMARY. For the exit status see reprosign help exit-codes.`,
		Example: `  reprosign wait "$RELEASE" --trust policy.json
  reprosign wait dist/*.deb --trust policy.json --timeout=2h --evidence dist
  reprosign wait dists/bookworm/Release --trust policy.json --timeout=0
  reprosign wait "$RELEASE" --for=agreed --timeout=0 -o json`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			if err := a.prepareWait(&w); err != nil {
				return err
			}
			targets, err := expandTargets(args)
			if err != nil {
				return err
			}
			conn, err := a.connect(ctx)
			if err != nil {
				return err
			}
			defer conn.Close()
			w.timeout = time.Until(a.deadline)
			return a.wait(ctx, conn, w, targets)
		}),
	}
	w.flags(cmd, "signed")
	outputFlag(cmd, &w.output, "text", "json", "github")
	a.takes(cmd, append(connection, "trust")...)
	return cmd
}

func (w *waiting) flags(cmd *cobra.Command, until string) {
	cmd.Flags().StringVar(&w.until, "for", until, "state to wait for: agreed, logged or signed")
	durationFlag(cmd, &w.timeout, "timeout", 30*time.Minute, "how long to wait, such as 90s, 2h or 1d; 0 looks once, negative is a week")
	cmd.Flags().StringVar(&w.evidence, "evidence", "", "directory to leave verified evidence bundles in, as RELEASE.evidence.json; created if it does not exist")
	complete(cmd, "for", "agreed", "logged", "signed")
}

// prepareWait checks the flags before anything is asked.
func (a *app) prepareWait(w *waiting) error {
	if err := oneOf("output", w.output, "text", "json", "github"); err != nil {
		return err
	}
	if err := oneOf("for", w.until, "agreed", "logged", "signed"); err != nil {
		return err
	}
	if w.output == "github" && a.variable("GITHUB_OUTPUT") == "" {
		return failure.Usagef("-o github needs the variable GITHUB_OUTPUT, which the runner sets")
	}
	a.waitAtMost(&w.timeout)
	if w.until != "signed" && a.settings.Trust == "" {
		return nil
	}
	var err error
	w.trust, err = a.trust()
	return err
}

// wait waits for all targets and prints the results.
func (a *app) wait(ctx context.Context, conn *bus.Conn, w waiting, targets []target) error {
	deadline, cancel := context.WithTimeoutCause(ctx, w.timeout, errTimeout)
	defer cancel()
	conn.RepeatUntil(time.Now().Add(w.timeout))
	shown := a.newProgress(len(targets))
	results := make([]waitResult, len(targets))
	var all errgroup.Group
	all.SetLimit(followedAtOnce)
	for i, t := range targets {
		all.Go(func() error {
			f := follower{app: a, conn: conn, waiting: w, target: t, shown: shown}
			results[i] = f.follow(ctx, deadline)
			shown.done()
			return nil
		})
	}
	_ = all.Wait() // what went wrong is in the results
	shown.clear()
	return a.printResults(w, results)
}

// errTimeout says that the person's patience is over.
var errTimeout = errors.New("still pending")

// follower follows one target to its end.
type follower struct {
	waiting

	app    *app
	conn   *bus.Conn
	target target
	shown  *progress
	last   *bus.ReleaseStatus // as it was last seen
}

// follow returns what became of the target. The deadline ends the waiting; a
// question that is asked goes on until ctx ends, so that even a time-out of
// zero gets its answer.
func (f *follower) follow(ctx, deadline context.Context) waitResult {
	err := f.settle(ctx, deadline)
	if err == nil {
		err = f.judge()
	}
	r := waitResult{target: f.target, err: err}
	if err == nil {
		r.report, r.bundle, r.err = f.verify(ctx)
	}
	if r.err != nil && ctx.Err() != nil {
		r.err = failure.Advise(failure.New(failure.Interrupted, errors.New("interrupted")),
			"run the command again to continue")
	}
	if f.last != nil {
		r.release = documentOf(f.last)
	}
	return r
}

// settle waits until the target is settled.
func (f *follower) settle(ctx, deadline context.Context) error {
	err := f.find(ctx, deadline)
	for err == nil && !f.settled() {
		err = f.await(ctx, deadline)
	}
	return err
}

// find asks until the release is known.
func (f *follower) find(ctx, deadline context.Context) error {
	for {
		r, err := f.target.lookUp(ctx, f.conn)
		if err == nil {
			f.last = r
			if r.Newest != r.Release {
				return f.ask(ctx, bus.StatusRequest{Request: r.Request})
			}
			return nil
		}
		if !errors.Is(err, errUnknown) {
			return err
		}
		if deadline.Err() == nil {
			f.tell("not known yet, or not decided")
		}
		if pause(deadline) != nil {
			return timedOut("%w", err)
		}
	}
}

// await waits for the next news. It asks by the request, which leads to the
// newest attempt as soon as there is one.
func (f *follower) await(ctx, deadline context.Context) error {
	end, _ := deadline.Deadline()
	left := time.Until(end)
	if left <= 0 || deadline.Err() != nil {
		return timedOut("%s is %s: %s", documentOf(f.last).title(), f.last.State, f.last.Reason)
	}
	f.tell(strings.TrimSuffix(fmt.Sprintf("%s, attempt %d: %s", f.last.State, f.last.Attempt, f.last.Reason), ": "))
	return f.ask(ctx, bus.StatusRequest{
		Request: f.last.Request, WaitFor: f.until, WaitSeconds: min(longestQuestion, max(1, int(left/time.Second))),
	})
}

// ask asks for the newest attempt at the same request.
func (f *follower) ask(ctx context.Context, q bus.StatusRequest) error {
	reply, err := f.conn.Status(ctx, q)
	if err != nil {
		return err
	}
	if reply.Release == nil || reply.Release.Request != f.last.Request {
		return errors.New("the coordinator answered about another request")
	}
	f.last = reply.Release
	return nil
}

// tell says why the target is waited for.
func (f *follower) tell(reason string) {
	f.app.waitingOn(f.target.given, reason)
	f.shown.show("waiting for " + f.target.given)
}

// settled reports whether the newest attempt reached the state, or never will.
func (f *follower) settled() bool {
	newest := f.last.Newest == f.last.Release
	return newest && (f.last.Final || bus.Reached(f.last.State, f.until)) || bus.Reached(f.last.State, "signed")
}

// judge turns the settled state into the error that it means.
func (f *follower) judge() error {
	if bus.Reached(f.last.State, f.until) {
		return nil
	}
	return documentOf(f.last).notSigned()
}

func timedOut(format string, args ...any) error {
	return failure.Advise(failure.Newf(failure.Timeout, "%w: %w", errTimeout, fmt.Errorf(format, args...)),
		"run the command again to continue; --timeout sets how long it waits")
}

// pause waits a little before the next question.
func pause(ctx context.Context) error {
	if retry.Sleep(ctx, retry.Jitter(2*askAgain)) != nil {
		return context.Cause(ctx)
	}
	return nil
}
