package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/cmd/internal/verifycmd"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/logwatch"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/monitor"
)

func (a *app) logCommand() *cobra.Command {
	return group("log", "Check and watch evidence logs, and change their keys",
		a.logVerifyCommand(), a.logMonitorCommand(), a.logRotateCommand(), a.logEndCommand(), a.logSwitchCommand())
}

// logVerifyDocument is the JSON output of reprosign log verify. Most fields are those of
// [monitor.Report].
type logVerifyDocument struct {
	Schema     string           `json:"schema"`
	Verified   bool             `json:"verified"`
	Error      string           `json:"error,omitzero"`
	Log        string           `json:"log"`
	Origin     string           `json:"origin,omitzero"`
	Size       int64            `json:"size"`
	Root       tlog.Hash        `json:"root"`
	Policy     uint64           `json:"policy"`
	Decisions  int              `json:"decisions"`
	Evaluated  int              `json:"evaluated"`
	Approved   int              `json:"approved"`
	Signatures int64            `json:"signatures"`
	Steps      []verify.Step    `json:"steps"`
	Caveats    []string         `json:"caveats"`
	Witnesses  []verify.Witness `json:"witnesses"`
	Findings   []monitor.Alarm  `json:"findings"`
}

func (a *app) logVerifyCommand() *cobra.Command {
	var output string
	var options monitor.VerifyOptions
	cmd := &cobra.Command{
		Use:   "verify URL|DIR --trust FILE",
		Short: "Check a whole evidence log",
		Long: `Check a whole evidence log, over HTTP or in a directory with a copy of it, and print each check: the signature of the
checkpoint, the cosignatures of the witnesses, every tile and entry, the root of the tree, the statement behind every
entry, the votes or approvers behind every decision, the decision behind every signature, and the complaints of
rebuilders. Each file or Git tag that was approved and not rebuilt is listed as a note.

Nothing that the server sends is trusted without a check, and nothing is written. The command sends one request for
each statement. To watch a large log, use reprosign log monitor, which reads only what is new.`,
		Example: `  reprosign log verify https://log.example.org --trust trust.json
  reprosign log verify ./mirror --trust trust.json --without-evidence -o json`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			trust, err := a.trust()
			if err != nil {
				return err
			}
			source, err := monitor.Open(args[0])
			if err != nil {
				return failure.New(failure.Usage, err)
			}
			if output == "text" {
				options.Step = func(s evidence.Step) { a.PrintStep("ok", s.What+": "+s.Detail) }
			}
			report, err := monitor.Verify(ctx, monitor.NewLog(source), trust, options)
			return a.printLogVerified(source.String(), output, report, err)
		}),
	}
	cmd.Flags().BoolVar(&options.WithoutEvidence, "without-evidence", false, "do not check the votes behind decisions: for copies without evidence")
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	return cmd
}

// printLogVerified prints r and err, the results of verifying the log at logAddress. It
// returns err, with advice if the log did not verify.
func (a *app) printLogVerified(logAddress, output string, r *monitor.Report, err error) error {
	if output == "json" {
		if err := a.PrintJSON(logVerifyDocumentOf(logAddress, r, err)); err != nil {
			return err
		}
	} else {
		for _, f := range r.Findings {
			word := "note"
			if f.Kind.Breaks() {
				word = "finding"
			}
			a.PrintStep(word, f.String())
		}
		if err == nil {
			decisions := fmt.Sprintf("%d decisions", r.Decisions)
			if r.Approved > 0 {
				decisions += fmt.Sprintf(" by rebuilds, %d by approval", r.Approved)
			}
			a.Printf("%s: %s, %d entries, %s, %d signatures", verifycmd.Verdict(r.Unwitnessed), r.Checkpoint.Origin, r.Checkpoint.Size, decisions, r.Signatures)
		}
	}
	if exitCode(err) == failure.Unverified {
		return failure.Advise(err, "read the log from its operator or another mirror; if it does not verify there either, do not trust it")
	}
	return err
}

func logVerifyDocumentOf(logAddress string, r *monitor.Report, err error) logVerifyDocument {
	doc := logVerifyDocument{
		Schema: "reprosign/log-verify/v1", Verified: err == nil, Log: words.Plain(logAddress),
		Origin: r.Checkpoint.Origin, Size: r.Checkpoint.Size, Root: r.Checkpoint.Root, Policy: r.Policy,
		Decisions: r.Decisions, Evaluated: r.Evaluated, Approved: r.Approved, Signatures: r.Signatures,
		Steps: verify.StepsOf(r.Steps), Witnesses: verify.WitnessesOf(r.Witnesses), Findings: r.Findings,
	}
	if err != nil {
		doc.Error = words.Plain(err.Error())
	}
	if r.Unwitnessed {
		doc.Caveats = []string{verify.Unwitnessed}
	}
	return doc
}

// monitorDocument is the JSON output of reprosign log monitor --once. Raised are the new
// alarms, and Standing are earlier alarms whose condition still holds.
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
	cmd := daemon.Command(environOf(a, defaults), "monitor [URL|DIR ...]", "Watch evidence logs and raise alarms", defaults,
		func(ctx context.Context, s settings.Monitor) error {
			// The command line has been parsed, so later errors are not syntax errors.
			a.argsParsed = true
			if err := console.OneOf("output", output, "text", "json"); err != nil {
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
	cmd.AddCommand(checkCommandFor(a, "  reprosign log monitor check --config monitor.toml", "Check whether a monitor could start with this configuration", defaults, logwatch.CheckMonitor))
	cmd.Flags().BoolVar(&once, "once", false, "check once and exit")
	console.OutputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *app) printAlarms(pass monitor.Pass, output string) error {
	if output == "json" {
		return a.PrintJSON(monitorDocument{"reprosign/log-monitor/v1", pass.Raised, pass.Standing})
	}
	for _, r := range pass.Raised {
		word := "alarm"
		if r.Kind.Announces() {
			word = "note"
		}
		a.PrintStep(word, r.Log+": "+r.String())
	}
	for _, r := range pass.Standing {
		a.PrintStep("alarm", fmt.Sprintf("%s: %s (since %v)", r.Log, r, r.At))
	}
	return nil
}
