package main

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/backends"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/service/program"
)

func (a *app) policySignCommand() *cobra.Command {
	var keys []string
	var previous, out string
	var force, dryRun bool
	cmd := &cobra.Command{
		Use:   "sign FILE --key KEY…",
		Short: "Sign a policy as an admin",
		Long: `Sign a policy as an admin. FILE is a policy in YAML, or one that other admins have signed already. The result has
one more signature for each key. The command prints how many signatures are still missing.

A policy needs signatures from enough of its own admins, and from enough admins of the previous policy. Name that
policy with --previous. The command then shows every member that changes, on standard error. Without --previous it
explains the whole policy there.`,
		Example: `  reprosign policy sign policy.yaml --key alice.pem --out policy.json
  reprosign policy sign policy.json --key bob.pem --previous policy-1.json --out policy-2.json`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			c, err := policyedit.Check(args[0], previous, backends.Names(), attest.At(time.Now()))
			if err = cmp.Or(err, c.BadPrevious); err != nil {
				return err
			}
			// Standard output may be the signed policy.
			if c.Before != nil {
				a.explainChanges(a.stderr, c.Before.Policy, c.Policy)
			} else {
				explainPolicy(a.stderr, c.Policy)
				a.hintPrevious(c.Policy)
			}
			loaded, err := c.LoadKeys(keys, c.Before, a.hint)
			if err != nil {
				return err
			}
			if dryRun {
				a.hintDryRun()
				return nil
			}
			if err := c.Sign(loaded, a.signedAlready); err != nil {
				return err
			}
			content, err := c.Content()
			if err != nil {
				return err
			}
			if err := a.writeOut(out, content, force); err != nil {
				return err
			}
			a.hintSignatures(c.Draft, c.Before)
			return nil
		}),
	}
	cmd.Flags().StringArrayVar(&keys, "key", nil, "file with an admin's key; may be given several times")
	cmd.Flags().StringVar(&previous, "previous", "", "file with the previous signed policy")
	cmd.Flags().StringVar(&out, "out", "", "file for the signed policy (default standard output)")
	cmd.Flags().BoolVar(&force, "force", false, "replace the file if it exists")
	dryRunFlag(cmd, &dryRun)
	program.Require(cmd, "key")
	return cmd
}

// hintSignatures says which signatures a policy still needs. The policy before may be nil.
func (a *app) hintSignatures(d policyedit.Draft, before *policyedit.Draft) {
	missing := missingSignatures(d, before)
	for _, line := range missing {
		a.hint("policy %d needs %s", d.Serial, line)
	}
	switch {
	case missing != nil:
	case d.Serial > 1 && before == nil:
		a.hint("policy %d is signed by its own admins; give --previous to check the admins of the previous policy too", d.Serial)
	default:
		a.hint("policy %d has the signatures that it needs; its digest is %v", d.Serial, d.Envelope.Digest())
	}
}
