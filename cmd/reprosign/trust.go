package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/service/program"
)

func (a *app) trustCommand() *cobra.Command {
	return group("trust", "Write trust files, for this tool and for others", a.trustNewCommand(), a.trustExportCommand())
}

func (a *app) trustNewCommand() *cobra.Command {
	var witnesses []string
	var quorum int
	cmd := &cobra.Command{
		Use:   "new POLICY --witness KEY,OPERATOR ... --witness-quorum N",
		Short: "Print a trust file with witnesses of your own",
		Long: `Print a trust file with the signed policy or the trust.json that you got from the admins, and with witnesses of the
log that you choose yourself.
They replace the witnesses in the policy. Evidence is then accepted only if enough of your
witnesses have cosigned the log, and their times are used.

If you trust the witnesses in the policy, you do not need this: what you got is a trust file.`,
		Example: `  reprosign trust new trust.json --witness "$W1,example" --witness "$W2,university" --witness-quorum 2 >my-trust.json`,
		Args:    cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			p, err := policyedit.Read(args[0])
			if err != nil {
				return err
			}
			t := evidence.Trust{Policy: p.Envelope, History: p.History}
			if t.Witnesses, err = policyedit.ParseWitnesses(witnesses, quorum); err != nil {
				return err
			}
			if p.Envelope == nil {
				return failure.Usagef("%s: the policy is not signed", args[0])
			}
			data, err := t.Encode()
			if err != nil {
				return err
			}
			if !t.Witnesses.Independent(p.Log.Operator) {
				a.warn("%d of these witnesses may all belong to one operator: every verdict will say unwitnessed", quorum)
			}
			_, err = a.stdout.Write(append(data, '\n'))
			return err
		}),
	}
	cmd.Flags().StringArrayVar(&witnesses, "witness", nil, "verifier key and operator of a witness; may be given several times")
	cmd.Flags().IntVar(&quorum, "witness-quorum", 0, "number of witnesses that must have cosigned the log")
	program.Require(cmd, "witness", "witness-quorum")
	return cmd
}

// trust reads the trust file that the settings name.
func (a *app) trust() (evidence.Trust, error) {
	if a.settings.Trust == "" {
		return evidence.Trust{}, failure.Advise(failure.Usagef("no trust file"),
			"give --trust FILE: the trust.json or the signed policy that you got from the admins, not one that came with the evidence")
	}
	return verify.ReadTrust(a.settings.Trust)
}
