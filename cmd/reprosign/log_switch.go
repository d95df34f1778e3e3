package main

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/logkey"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/monitor"
)

func (a *app) logSwitchCommand() *cobra.Command {
	var before, next, output string
	var c logkey.Change
	cmd := &cobra.Command{
		Use:   "switch URL --policy FILE --next FILE --dir DIR",
		Short: "Submit the policy of log rotate or log end, and record the change",
		Long: `Submit the policy that changes the log's key, and write a record of the change.

A release that is decided but not signed when the key changes can never be signed. So the command stops if a release is in
the state agreed or logged, and prints each of them. With --wait it waits until they are signed; ask the publishers to
submit nothing meanwhile. With --at-once it does not check; use that if the key was stolen. Releases that are still being
built are opened again under the next policy.

Then the command submits the policy and waits for the first checkpoint with the new key and enough cosignatures. It checks
that this checkpoint continues the last one with the old key. Both checkpoints, the proof and a README go to DIR. Keep and
publish this directory. If the command is interrupted, run it again: it continues where it stopped.

If the database was lost, it does not have the last checkpoint any more. Then name with --last a file that contains it, from
a mirror or from the newest evidence, or the address of a witness. Each witness has only its own cosignature, so you may have
to name several. The last checkpoint is the largest one that enough of them have cosigned.`,
		Example: `  reprosign log switch https://log.example.org --policy policy.json --next policy-2.json --dir log-2027 --wait
  reprosign log switch https://log2.example.org --policy policy.json --next policy-2.json --dir ended --at-once \
    --last https://witness.example.net --last https://witness.example.edu`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			var err error
			if c.Policies, err = logkey.ReadPolicies(before, next); err != nil {
				return err
			}
			log, err := monitor.Open(args[0])
			if err != nil {
				return failure.New(failure.Usage, err)
			}
			defer a.display.Activity("")
			c.Connect, c.Report = a.connect, func(kind logkey.Kind, what string) { a.printSwitchProgress(kind, what, output) }
			err = logkey.Switch(ctx, log, c)
			if errors.Is(err, logkey.ErrSameKey) {
				return failure.Advise(err, "use reprosign submit --policy %s", next)
			}
			if err != nil {
				return err
			}
			if c.DryRun {
				return a.withResult(output, func() (any, error) {
					return a.reportDryRun(c.Policies.Oldest(), c.Policies.Newest()), nil
				})
			}
			a.hintAfterSwitch(c, next)
			if newest := c.Policies.Newest(); output == "json" {
				return a.printJSON(switchDocument{"reprosign/log-switch/v1", newest.Digest, newest.Log.Key.String(), c.Dir})
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&before, "policy", "", "the signed policy that is in force")
	cmd.Flags().StringVar(&next, "next", "", "the signed policy that changes the log")
	cmd.Flags().StringVar(&c.Dir, "dir", "", "directory for the record; created if it does not exist")
	cmd.Flags().StringArrayVar(&c.LastSeen, "last", nil, "file with the last checkpoint of the old key, or address of a witness, if the database was lost; may be given several times")
	cmd.Flags().BoolVar(&c.Wait, "wait", false, "wait until all decided releases are signed")
	cmd.Flags().BoolVar(&c.AtOnce, "at-once", false, "do not check for decided releases without signatures, which are then lost")
	dryRunFlag(cmd, &c.DryRun)
	durationFlag(cmd, &c.Timeout, "timeout", time.Hour, "how long to wait in total; 0 checks once")
	cmd.MarkFlagsMutuallyExclusive("wait", "at-once")
	outputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, busSettings...)
	program.Require(cmd, "policy", "next", "dir")
	return cmd
}

// switchDocument is a finished change of the log's key, for programs.
type switchDocument struct {
	Schema string        `json:"schema"`
	Policy attest.Digest `json:"policy"` // that made the change
	Key    string        `json:"key"`    // the log's verifier key
	Dir    string        `json:"dir"`    // with the record
}

// printSwitchProgress prints what happens while the key changes.
func (a *app) printSwitchProgress(kind logkey.Kind, what, output string) {
	switch {
	case kind == logkey.Waiting:
		a.display.Activity(what)
	case kind == logkey.Done && output == "text":
		a.printStep("ok", what)
	case kind == logkey.Lost:
		a.warn("%s", what)
	default:
		a.hint("%s", what)
	}
}

// hintAfterSwitch says what is left to do when the log has its new key.
func (a *app) hintAfterSwitch(c logkey.Change, file string) {
	a.hint("publish %s, and distribute new trust files: reprosign trust export --trust %s --dir DIR", c.Dir, file)
	a.hint("coordinators: set log_key to the file of the new key, remove next_log_key, restart, and then destroy the old key")
	if next := c.Policies.Newest(); !next.Witnesses.IsZero() {
		keys := make([]attest.VerifierKey, len(next.Witnesses.Keys))
		for i, w := range next.Witnesses.Keys {
			keys[i] = w.Key
		}
		a.hint("witnesses %s: remove %s from logs, and keep the state directory", words.Names(keys), c.Policies.Oldest().Log.Key)
	}
}
