package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/process"
	"github.com/reprosign/reprosign/internal/setup/policyedit"
)

func (a *app) policyEditCommand() *cobra.Command {
	var p proposalFlags
	operators := policyedit.Operators{Show: func(operator, checksum string) {
		a.print("Request of %s, checksum %s. Confirm the checksum with %[1]s over another channel, such as a phone call.", operator, checksum)
	}}
	cmd := &cobra.Command{
		Use:   "edit [FILE]",
		Short: "Change the policy: create the next one, sign it, and submit it when enough admins have signed",
		Long: `Create the next policy from the one in force, which comes from the coordinator or from --policy. Flags change it.
Without such flags, $EDITOR opens it. Serial, dates and the digest of the previous policy are filled in.

The command shows every member that changes. Changes that permit more come first, marked LOOSER. Then it signs with the
keys of --key, and writes the result to a file. When enough admins have signed, it submits the policy. Otherwise it says
whose signatures are missing. Send them the file: with FILE the command shows what changes, adds a signature, and continues.

When operators are added or removed, more than half of them must agree from then on. A policy stays marked as insecure
only as long as its rules require it.`,
		Example: `  reprosign policy edit --add request.txt --key alice.pem
  reprosign policy edit policy-2.json --key bob.pem
  reprosign policy edit --remove-rebuilder gamma --policy policy.json --key alice.pem
  reprosign policy edit`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			if len(args) == 1 && !operators.IsZero() {
				return failure.Usagef("%s is signed, so it cannot be changed; omit the file to create another policy", args[0])
			}
			return a.withProposal(ctx, p, func(next policyedit.Proposal) (policyedit.Result, error) {
				switch {
				case len(args) == 1:
					return next.Continue(ctx, args[0])
				case operators.IsZero():
					return next.Edit(ctx, func(p *policy.Policy) error { return a.editor(ctx).Edit(ctx, p) })
				}
				return next.Edit(ctx, operators.Apply)
			})
		}),
	}
	f := cmd.Flags()
	f.StringArrayVar(&operators.Add, "add", nil, "request of an operator who joins, as reprosign join writes it; may be given several times")
	f.StringArrayVar(&operators.ReplaceKey, "replace-key", nil, "request with new keys of a rebuilder that is in the policy; may be given several times")
	f.StringArrayVar(&operators.RemoveRebuilders, "remove-rebuilder", nil, "name of a rebuilder to remove; may be given several times")
	f.StringArrayVar(&operators.RemoveAdmins, "remove-admin", nil, "name of an admin to remove; may be given several times")
	f.IntVar(&operators.Threshold, "threshold", 0, "operators that must agree, in every suite (default more than half, when operators change)")
	a.proposalFlags(cmd, &p)
	return cmd
}

// editor returns the person's text editor.
func (a *app) editor(ctx context.Context) policyedit.Editor {
	e := policyedit.Editor{
		Command: cmp.Or(a.variable("VISUAL"), a.variable("EDITOR")),
		Streams: process.Streams{Stdin: a.stdin, Stdout: a.stderr, Stderr: a.stderr},
	}
	if a.interactive() {
		e.Retry = func(invalid error) bool {
			a.report(invalid)
			yes, _ := confirm(ctx, "Edit it again?", "yes") // no answer is no
			return yes
		}
	}
	return e
}
