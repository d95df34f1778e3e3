package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/internal/words"
)

func (a *app) joinCommand() *cobra.Command {
	var o setup.JoinOptions
	var output string
	cmd := &cobra.Command{
		Use:   "join INVITATION --name NAME",
		Short: "Install a rebuilder on this machine that joins an existing installation",
		Long: `Install a rebuilder on this machine that joins an existing installation. An admin gives you the file INVITATION, which
reprosign init wrote there as invitation.json: the policy that you will trust, and the address of the message bus.

The command creates keys, settings and services as reprosign init does, and a request. Send the request to the admin, who
adds it to the policy with reprosign policy edit --add. Confirm its checksum over another channel, such as a phone call.
The rebuilder can connect as soon as the new policy is in force; until then it keeps retrying.

Run it again to see the request again.`,
		Example: `  reprosign join invitation.json --name gamma
  reprosign join invitation.json --name gamma --admin --dir ./reprosign`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			o.Invitation = args[0]
			return a.withResult(output, func() (any, error) {
				j, err := a.installer(hsmFlags{}).Join(ctx, o)
				if err != nil {
					return nil, err
				}
				if o.DryRun {
					a.printPlan(j.Place, j.Outcome)
				} else {
					a.explainJoined(j)
				}
				return planDocumentOf(j.Outcome), nil
			})
		}),
	}
	cmd.Flags().StringVar(&o.Name, "name", "", "your name as an operator, such as gamma: lower-case letters, digits and hyphens")
	cmd.Flags().BoolVar(&o.Admin, "admin", false, "also create an admin key, which signs policies")
	cmd.Flags().StringVar(&o.Dir, "dir", "", "directory for everything (default as for reprosign init)")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "show what would be created, and create nothing")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// explainJoined says what the operator has to do next.
func (a *app) explainJoined(j setup.Joined) {
	a.print("")
	a.print("You trust policy %d of the admins %s, with digest %v.", j.Trusted.Serial, words.Names(j.Trusted.Admins.Keys), j.Trusted.Digest)
	a.print("")
	a.print("Send %s to an admin. It is this line:", shellWord(j.RequestFile()))
	a.print("%s", j.Request)
	a.print("Its checksum is %s.", j.Checksum)
	if !j.System() {
		a.print("")
		a.print("Start the rebuilder. It works as soon as the admins have added you:")
		a.print("  reprosign run %s", shellWord(j.Dir))
	}
}
