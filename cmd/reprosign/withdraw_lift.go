package main

import (
	"context"

	"github.com/spf13/cobra"
)

func (a *app) liftCommand() *cobra.Command {
	var f approvalFlags
	cmd := &cobra.Command{
		Use:   "lift (RELEASE|SHA256|FILE --reason TEXT | APPROVAL) --key KEY…",
		Short: "Allow withdrawn files to be signed again; requires several admins",
		Long: `Lift the withdrawals of a file, or of the files of a release. The files may then be signed again, in new
releases, and indexes may list them as their rules allow. The withdrawn release itself stays withdrawn.

This requires as many admins as a new policy. The first admin names what is to be lifted, as for reprosign withdraw, and
gives the public reason. The result is a file, the approval, with one signature for each key. The next admin signs that
file. With the last required signature, the command sends it to the coordinator, and it goes into the log.

The command shows each admin which withdrawals are lifted. A withdrawal that is made later is not lifted.` + exactReleaseHelp,
		Example: `  reprosign withdraw lift hello_1.7_amd64.deb --reason "a false alarm" --key alice.pem --out lift.json
  reprosign withdraw lift lift.json --key bob.pem`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			approval, err := a.admin().Lift(ctx, args[0], f.reason, f.keys)
			if err != nil {
				return err
			}
			return a.printApproval(f, approval, func() {
				a.hint("lifted; the files may be signed again in new releases or by approval, and listed in indexes; withdrawn releases stay withdrawn")
			})
		}),
	}
	f.flags(cmd)
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}
