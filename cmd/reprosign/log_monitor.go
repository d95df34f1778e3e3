package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/client/logwatch"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/monitor"
)

type monitorDocument struct {
	Schema   string          `json:"schema"`
	Raised   []monitor.Alarm `json:"raised"`
	Standing []monitor.Alarm `json:"standing"`
}

func (a *app) logMonitorCommand() *cobra.Command {
	var urls []string
	var once bool
	var output string
	defaults := logwatch.DefaultMonitor()
	cmd := program.Command(environOf(a, defaults), "monitor [URL|DIR ...]", "Watch evidence logs and raise alarms", defaults,
		func(ctx context.Context, s settings.Monitor) error {
			a.argsParsed = true
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			for _, url := range urls {
				s.Logs = append(s.Logs, settings.WatchedLog{URL: url})
			}
			if once {
				return logwatch.MonitorOnce(ctx, s, func(pass monitor.Pass) error { return a.printAlarms(pass, output) })
			}
			return logwatch.RunMonitor(ctx, s)
		})
	cmd.Args = cobra.ArbitraryArgs
	cmd.PreRunE = func(_ *cobra.Command, args []string) error {
		urls = args
		return nil
	}
	cmd.Long = `Watch evidence logs from outside, and raise an alarm when a log does what a correct log never does. Examples are two
histories, a log that became shorter, a missing statement, a signature without a decision, a decision without enough
votes, a file name that was decided twice, and a rebuilder that signed two different results. There are also alarms for
an unexpected policy, a policy or key that expires soon, an old checkpoint, and a weaker rule for a repository index.
Each file or Git tag that was approved and not rebuilt is announced, with its approvers and the reason.

With the setting hsm_count, the monitor compares the HSM's own count of signatures with the log. With indexes, it checks
published repository indexes against the log.

The monitor continues where it stopped; its state is in the directory --state. Each alarm is reported once: in the log
of this program, in its metrics, and to the webhook. With --once it checks once and exits. The exit status is then 7 if there
is an alarm, and 5 if a log, the HSM's count or an index could not be read.`
	cmd.Example = `  reprosign log monitor --config /etc/reprosign/monitor.toml
  reprosign log monitor --once --state ./monitor --trust trust.json https://log.example.org https://mirror.example.net/log`
	cmd.AddCommand(checkOf(a, "  reprosign log monitor check --config monitor.toml", "Check whether a monitor could start with these settings", defaults, logwatch.CheckMonitor))
	cmd.Flags().BoolVar(&once, "once", false, "check once and exit")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *app) printAlarms(pass monitor.Pass, output string) error {
	if output == "json" {
		return a.printJSON(monitorDocument{"reprosign/log-monitor/v1", pass.Raised, pass.Standing})
	}
	for _, r := range pass.Raised {
		word := "alarm"
		if r.Kind.Announces() {
			word = "note"
		}
		a.printStep(word, r.Log+": "+r.String())
	}
	for _, r := range pass.Standing {
		a.printStep("alarm", fmt.Sprintf("%s: %s (since %v)", r.Log, r, r.At))
	}
	return nil
}
