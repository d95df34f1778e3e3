package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
)

func (a *app) indexExemptCommand() *cobra.Command {
	var f approvalFlags
	var until string
	cmd := &cobra.Command{
		Use:   "exempt (FILE|SHA256… --until DATE --reason TEXT | APPROVAL) --key KEY…",
		Short: "Allow packages without a decision in indexes for some time; requires several admins",
		Long: `Allow repository indexes to list package files that do not meet their rule, until a date within the next 90 days.
The exemption is for exactly these bytes, for example of a package that cannot be reproduced, or that is older
than one that was listed before. Withdrawn files stay refused. The newest approval about a file sets the end,
even if that is earlier than before.

This requires as many admins as a new policy. The first admin names the files and gives the reason, which is
public. The result is a file, the approval, with one signature for each key. The next admin signs that file. With
the last required signature, the command sends it to the coordinator, and it goes into the log.`,
		Example: `  reprosign index exempt nvidia_1_amd64.deb --until 2027-03-01 --reason "cannot be rebuilt" --key alice.pem --out e.json
  reprosign index exempt e.json --key bob.pem`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			approval, listable, err := a.admin().Exempt(ctx, args, until, f.reason, f.keys)
			if err != nil {
				return err
			}
			return a.printApproval(f, approval, func() { a.explainExemption(approval.Until, listable) })
		}),
	}
	f.flags(cmd)
	cmd.Flags().StringVar(&until, "until", "", "first day without the exemption, such as 2027-03-01, or a time in RFC 3339 (UTC)")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

// explainExemption says what an accepted exemption changes for the files that are not withdrawn.
func (a *app) explainExemption(until attest.Time, listable []string) {
	switch {
	case until <= attest.At(time.Now()):
		a.warn("the approval is accepted, but it ended at %v: none of its files is exempt", until)
	case len(listable) == 0:
		a.hint("the approval is accepted; it has an effect if the withdrawals are lifted before %v", until)
	default:
		a.hint("exempt until %v: indexes may list %s", until, strings.Join(listable, ", "))
	}
}
