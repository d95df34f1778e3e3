package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/monitor"
)

func (a *app) logCommand() *cobra.Command {
	return group("log", "Check and watch evidence logs, and change their keys",
		a.logVerifyCommand(), a.logMonitorCommand(), a.logRotateCommand(), a.logEndCommand(), a.logSwitchCommand())
}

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
		RunE: a.do(func(ctx context.Context, args []string) error {
			trust, err := a.trust()
			if err != nil {
				return err
			}
			source, err := monitor.Open(args[0])
			if err != nil {
				return failure.New(failure.Usage, err)
			}
			if output == "text" {
				options.Step = func(s evidence.Step) { a.printStep("ok", s.What+": "+s.Detail) }
			}
			report, err := monitor.Verify(ctx, monitor.NewLog(source), trust, options)
			return a.printLogVerified(source.String(), output, report, err)
		}),
	}
	cmd.Flags().BoolVar(&options.WithoutEvidence, "without-evidence", false, "do not check the votes behind decisions: for copies without evidence")
	outputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	return cmd
}

func (a *app) printLogVerified(log, output string, r *monitor.Report, err error) error {
	if output == "json" {
		if err := a.printJSON(documentOfLog(log, r, err)); err != nil {
			return err
		}
	} else {
		for _, f := range r.Findings {
			word := "note"
			if f.Kind.Breaks() {
				word = "finding"
			}
			a.printStep(word, f.String())
		}
		if err == nil {
			decisions := fmt.Sprintf("%d decisions", r.Decisions)
			if r.Approved > 0 {
				decisions += fmt.Sprintf(" by rebuilds, %d by approval", r.Approved)
			}
			a.print("%s: %s, %d entries, %s, %d signatures", verdict(r.Unwitnessed), r.Checkpoint.Origin, r.Checkpoint.Size, decisions, r.Signatures)
		}
	}
	if exitCode(err) == failure.Unverified {
		return failure.Advise(err, "read the log from its operator or another mirror; if it does not verify there either, do not trust it")
	}
	return err
}

func documentOfLog(log string, r *monitor.Report, err error) logVerifyDocument {
	doc := logVerifyDocument{
		Schema: "reprosign/log-verify/v1", Verified: err == nil, Log: words.Plain(log),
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
