package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/logkey"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/monitor"
)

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
a new log. Use this command if the name of the log has to change, if its key was stolen, or if entries were lost. To
replace only the key, use log rotate. Nothing changes until log switch submits the policy.`,
		Example: `  NEXT=$(reprosign keygen --role log --name log2.example.org --out next.pem)
  reprosign log end https://log.example.org --policy policy.json --key "$NEXT" --out policy-2.yaml`,
	})
}

// nextLogPolicy is [logkey.Rotate] or [logkey.End].
type nextLogPolicy func(ctx context.Context, log monitor.Source, newest *policy.Version, key attest.VerifierKey) (policy.Policy, error)

func (a *app) nextLogPolicyCommand(change nextLogPolicy, cmd cobra.Command) *cobra.Command {
	var file, verifierKey, out, output string
	var force bool
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = a.do(func(ctx context.Context, args []string) error {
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
		next, err := change(ctx, log, newest, key)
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
	outputFlag(&cmd, &output, "yaml", "json")
	program.Require(&cmd, "policy", "key")
	return &cmd
}

// hintLogSteps says what is left to do before the log has its new key, in order.
func (a *app) hintLogSteps(url, newest, out string, next policy.Policy) {
	typed, signed := out, fmt.Sprintf("policy-%d.json", next.Serial)
	if typed == "" {
		typed = fmt.Sprintf("policy-%d.yaml", next.Serial)
	} else if ext := filepath.Ext(typed); ext != ".json" {
		signed = strings.TrimSuffix(typed, ext) + ".json"
	}
	steps := []string{"coordinators: set next_log_key to the file of the new key, and restart them one at a time"}
	if !next.Witnesses.IsZero() {
		steps = append(steps, fmt.Sprintf("witnesses: add %s to logs, keep the old key there, and restart; at least %d of them must do so: %s", next.Log.Key, next.Witnesses.Quorum, strings.Join(next.Witnesses.Names(), ", ")))
	}
	steps = append(steps,
		fmt.Sprintf("admins, %d of %s: reprosign policy sign %s --previous %s --key ADMIN.pem --out %s", next.Admins.Threshold, words.Names(next.Admins.Keys), typed, newest, signed),
		fmt.Sprintf("ask publishers to submit nothing, and then: reprosign log switch %s --policy %s --next %s --dir DIR --wait", url, newest, signed))
	for i, step := range steps {
		a.hint("%d. %s", i+1, step)
	}
}
