package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder"
)

// defaultEvery is the default of the setting once.every, in which the operator declares how
// often the subcommand once is run.
const defaultEvery = 24 * time.Hour

func onceCommand(environ []string) *cobra.Command {
	var cmd *cobra.Command
	cmd = daemon.Command(environ, "once", "Build the releases that are waiting, and end", defaults(), func(ctx context.Context, s settings.Rebuilder) error {
		err := once(ctx, cmd.OutOrStdout(), s)
		if bus.KindOf(err) == bus.KindNotReady {
			err = failure.New(failure.Unavailable, err)
		}
		if err != nil {
			return &daemon.ExitError{Status: failure.StatusOf(err), Err: err}
		}
		return nil
	})
	cmd.Long = `Build the releases that are waiting, and then exit. Use this command in a scheduled job or on a laptop. Before it
exits, it collects the receipts for its votes and uploads the files that the coordinators ask for.

It uses the same configuration as a rebuilder that runs permanently, but listens on no port. The spool directory may
be empty at each start.

Exit status:
  0  every task was answered or skipped, or none was waiting; a source that does not
     build is an answer
  1  a fault of this machine, or a rejected statement
  2  wrong settings
  4  the policy or the bus does not know this rebuilder's keys
  5  the bus or the coordinator is unavailable

The next run continues any work that this run leaves unfinished.`
	return cmd
}

// once builds the waiting releases, and prints its progress and a summary to out.
func once(ctx context.Context, out io.Writer, s settings.Rebuilder) error {
	if err := checkSettings(s); err != nil {
		return &daemon.UsageError{Err: err}
	}
	// The empty address means that the program listens on no port.
	p, err := daemon.New(s.Log, "")
	if err != nil {
		return err
	}
	o, err := loadOperator(s, p)
	if err != nil {
		return err
	}
	if err := o.keyAvailable(ctx); err != nil { // fail before a task is taken and built
		return err
	}
	o.config.Patience = time.Duration(s.Once.Patience)
	return o.withAgent(ctx, o.connectWithTimeout, func(agent *rebuilder.Agent) error {
		summary, err := agent.Once(ctx, rebuilder.OnceOptions{
			Every:  cmp.Or(time.Duration(s.Once.Every), defaultEvery),
			Report: func(line string) { fmt.Fprintln(out, words.Plain(line)) },
		})
		if summary != (rebuilder.Summary{}) {
			fmt.Fprintf(out, "%d answered, %d skipped, %d failed, %d held by another run\n", summary.Answered, summary.Skipped, summary.Failed, summary.Held)
		} else if err == nil {
			fmt.Fprintln(out, "no task is waiting")
		}
		if err == nil && summary.Failed > 0 {
			return fmt.Errorf("%s failed; the output says why", words.Count(summary.Failed, "task"))
		}
		return err
	})
}

// connectWithTimeout connects to the message bus, and gives up after the setting
// once.patience. The same setting limits how long later requests are retried after
// temporary failures.
func (o *operator) connectWithTimeout(ctx context.Context, s settings.Bus) (*bus.Conn, error) {
	c := o.config
	ctx, cancel := context.WithTimeoutCause(ctx, c.Patience, fmt.Errorf("gave up after %v", c.Patience))
	defer cancel()
	var logged sync.Map
	return bus.Connect(ctx, bus.Config{
		URL: s.URL, CAFile: s.CA, SeedFile: s.Seed, Logger: c.Log, Identity: bus.Identity{Role: bus.RoleRebuilder, Name: c.Name},
		Patience: c.Patience,
		Waiting: func(reason string) {
			if _, wasLogged := logged.LoadOrStore(reason, true); !wasLogged {
				c.Log.WarnContext(ctx, "waiting for the bus or the coordinator", slog.String("reason", reason), slog.Duration("limit", c.Patience))
			}
		},
	})
}
