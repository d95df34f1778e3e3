package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/logkey"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/monitor"
)

func (a *app) logSwitchCommand() *cobra.Command {
	var currentFile, nextFile, output string
	var change logkey.Change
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

If the database was lost, the last checkpoint must come from somewhere else. Pass --last with the address of a
witness, or with a file that contains the checkpoint, from a mirror or from the newest evidence. Each witness has
only its own cosignature, so you may have to name several witnesses. The command uses the largest checkpoint that
enough of them have cosigned.`,
		Example: `  reprosign log switch https://log.example.org --policy policy.json --next policy-2.json --dir log-2027 --wait
  reprosign log switch https://log2.example.org --policy policy.json --next policy-2.json --dir ended --at-once \
    --last https://witness.example.net --last https://witness.example.edu`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			var err error
			if change.Policies, err = logkey.ReadPolicies(currentFile, nextFile); err != nil {
				return err
			}
			log, err := monitor.Open(args[0])
			if err != nil {
				return failure.New(failure.Usage, err)
			}
			defer a.display.Activity("")
			change.Connect, change.Report = a.connect, func(kind logkey.Kind, what string) { a.printSwitchProgress(kind, what, output) }
			err = logkey.Switch(ctx, log, change)
			if errors.Is(err, logkey.ErrSameKey) {
				return failure.Advise(err, "use reprosign submit --policy %s", nextFile)
			}
			if err != nil {
				return err
			}
			if change.DryRun {
				return a.withResult(output, func() (any, error) {
					return a.reportDryRun(change.Policies.Oldest(), change.Policies.Newest()), nil
				})
			}
			a.hintAfterSwitch(change, nextFile)
			if newest := change.Policies.Newest(); output == "json" {
				return a.PrintJSON(switchDocument{"reprosign/log-switch/v1", newest.Digest, newest.Log.Key.String(), change.Dir})
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&currentFile, "policy", "", "the signed policy that is in force")
	cmd.Flags().StringVar(&nextFile, "next", "", "the signed policy that changes the log")
	cmd.Flags().StringVar(&change.Dir, "dir", "", "directory for the record; created if it does not exist")
	cmd.Flags().StringArrayVar(&change.LastSeen, "last", nil, "file with the last checkpoint of the old key, or address of a witness, if the database was lost; may be given several times")
	cmd.Flags().BoolVar(&change.Wait, "wait", false, "wait until all decided releases are signed")
	cmd.Flags().BoolVar(&change.AtOnce, "at-once", false, "do not check for decided releases without signatures, which are then lost")
	dryRunFlag(cmd, &change.DryRun)
	durationFlag(cmd, &change.Timeout, "timeout", time.Hour, "how long to wait in total; 0 checks once")
	cmd.MarkFlagsMutuallyExclusive("wait", "at-once")
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, busSettings...)
	daemon.Require(cmd, "policy", "next", "dir")
	return cmd
}

// switchDocument is the JSON output of reprosign log switch.
type switchDocument struct {
	Schema string        `json:"schema"`
	Policy attest.Digest `json:"policy"` // the policy that changed the key
	Key    string        `json:"key"`    // the log's verifier key
	Dir    string        `json:"dir"`    // directory with the record of the change
}

// printSwitchProgress prints a progress message in the style that suits its kind.
func (a *app) printSwitchProgress(kind logkey.Kind, message, output string) {
	switch {
	case kind == logkey.Waiting:
		a.display.Activity(message)
	case kind == logkey.Done && output == "text":
		a.PrintStep("ok", message)
	case kind == logkey.Lost:
		a.Warnf("%s", message)
	case kind == logkey.Done:
		a.Donef("%s", message)
	default:
		a.Hintf("%s", message)
	}
}

// hintAfterSwitch prints the steps that remain after the log has switched to its new key.
// file contains the new policy.
func (a *app) hintAfterSwitch(c logkey.Change, file string) {
	a.Hintf("publish %s, and distribute new trust files: reprosign trust export --trust %s --dir DIR", c.Dir, file)
	a.Hintf("coordinators: destroy the old key, move the new key to the path that the old key had, remove next_log_key, and restart")
	if next := c.Policies.Newest(); !next.Witnesses.IsZero() {
		keys := make([]attest.VerifierKey, len(next.Witnesses.Keys))
		for i, w := range next.Witnesses.Keys {
			keys[i] = w.Key
		}
		a.Hintf("witnesses %s: remove %s from logs, and keep the state directory", words.Names(keys), c.Policies.Oldest().Log.Key)
	}
}

func (a *app) logRotateCommand() *cobra.Command {
	return a.nextLogPolicyCommand(logkey.Rotate, cobra.Command{
		Use:   "rotate URL --policy FILE --key KEY",
		Short: "Write the policy that gives a log another key",
		Long: `Write the policy that gives a log another key. FILE is the newest signed policy, URL the address of its log, and KEY
the new verifier key, which reprosign keygen printed. The result is the next policy, which the admins have to sign.

The log keeps its name and its entries, and old evidence stays valid. Nothing changes until log switch submits the
policy. The command prints the steps that come before that, in their order, on standard error.`,
		Example: `  NEXT=$(reprosign keygen --role log --name log.example.org --out next.pem)
  reprosign log rotate https://log.example.org --policy policy.json --key "$NEXT" --out policy-2.yaml`,
	})
}

func (a *app) logEndCommand() *cobra.Command {
	return a.nextLogPolicyCommand(logkey.End, cobra.Command{
		Use:   "end URL --policy FILE --key KEY",
		Short: "Write the policy that ends a log and starts the next",
		Long: `Write the policy that ends a log and starts the next one. FILE is the newest signed policy, URL the address of its log,
and KEY the verifier key of the next log, with a new name. The result is the next policy, which the admins have to sign.

The next log keeps the entries that the database still has. It has its own name and key, and for witnesses it is
a new log. Use this command if the name of the log has to change, or if its key was stolen. To replace only the key,
use log rotate. Nothing changes until log switch submits the policy.

If the database has lost entries, use reprosign restore instead. It starts the next log for you, and also carries
over the lost withdrawals and file names that it can find.`,
		Example: `  NEXT=$(reprosign keygen --role log --name log2.example.org --out next.pem)
  reprosign log end https://log.example.org --policy policy.json --key "$NEXT" --out policy-2.yaml`,
	})
}

// nextLogPolicy returns the unsigned policy that follows newest and gives the log the new
// key. It is [logkey.Rotate] or [logkey.End].
type nextLogPolicy func(ctx context.Context, log monitor.Source, newest *policy.Version, key attest.VerifierKey) (policy.Policy, error)

// nextLogPolicyCommand turns cmd, which has only its help texts, into a command that writes
// the policy that makePolicy returns.
func (a *app) nextLogPolicyCommand(makePolicy nextLogPolicy, cmd cobra.Command) *cobra.Command {
	var file, verifierKey, out, output string
	var force bool
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = a.runE(func(ctx context.Context, args []string) error {
		key, err := attest.ParseVerifierKey(verifierKey)
		if err != nil {
			return failure.Usagef("--key: %w", err)
		}
		newest, err := policyedit.ReadSigned(file, "--policy")
		if err != nil {
			return err
		}
		log, err := monitor.Open(args[0])
		if err != nil {
			return failure.New(failure.Usage, err)
		}
		next, err := makePolicy(ctx, log, newest, key)
		if err != nil {
			return err
		}
		text, err := next.YAML()
		if output == "json" {
			text, err = next.Encode()
		}
		if err != nil {
			return err
		}
		if err := a.writeOut(out, text, force); err != nil {
			return err
		}
		a.hintLogSteps(args[0], file, out, next)
		return nil
	})
	cmd.Flags().StringVar(&file, "policy", "", "the newest signed policy")
	cmd.Flags().StringVar(&verifierKey, "key", "", "new verifier key of the log; its name is the origin of the log")
	cmd.Flags().StringVar(&out, "out", "", "file for the next policy (default standard output)")
	cmd.Flags().BoolVar(&force, "force", false, "replace the file if it exists")
	console.OutputFlag(&cmd, &output, "yaml", "json")
	daemon.Require(&cmd, "policy", "key")
	return &cmd
}

// hintLogSteps prints the numbered steps that lead to the log's new key. currentFile
// contains the policy in force. out is the file to which next was written, or empty for
// standard output.
func (a *app) hintLogSteps(url, currentFile, out string, next policy.Policy) {
	// Choose the file names for the suggested commands. For policy 2, they are:
	//
	//	out          unsigned       signed
	//	""           policy-2.yaml  policy-2.json
	//	"next.yaml"  next.yaml      next.json
	//	"next.json"  next.json      policy-2.json
	unsigned, signed := out, fmt.Sprintf("policy-%d.json", next.Serial)
	if unsigned == "" {
		unsigned = fmt.Sprintf("policy-%d.yaml", next.Serial)
	} else if ext := filepath.Ext(unsigned); ext != ".json" {
		signed = strings.TrimSuffix(unsigned, ext) + ".json"
	}
	steps := []string{"coordinators: set next_log_key to the file of the new key, and restart them one at a time"}
	if !next.Witnesses.IsZero() {
		steps = append(steps, fmt.Sprintf("witnesses: add %s to logs, keep the old key there, and restart; at least %d of them must do so: %s", next.Log.Key, next.Witnesses.Quorum, strings.Join(next.Witnesses.Names(), ", ")))
	}
	steps = append(steps,
		fmt.Sprintf("admins, %d of %s: reprosign policy sign %s --previous %s --key ADMIN.pem --out %s (each further admin: reprosign countersign %[5]s --key KEY)", next.Admins.Threshold, words.Names(next.Admins.Keys), unsigned, currentFile, signed),
		fmt.Sprintf("ask publishers to submit nothing, and then: reprosign log switch %s --policy %s --next %s --dir DIR --wait", url, currentFile, signed))
	for i, step := range steps {
		a.Hintf("%d. %s", i+1, step)
	}
}
