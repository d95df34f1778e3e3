package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
)

func (a *app) policyNewCommand() *cobra.Command {
	var t policyedit.Template
	cmd := &cobra.Command{
		Use:   "new",
		Short: "Print a policy with comments to start from",
		Long: `Print a policy in YAML with comments, to be edited and then signed. The keys that you give are filled in. Give
them as reprosign keygen prints them: a verifier key, then a comma and the nkey. For everything else there is a
placeholder in capital letters. reprosign policy check refuses a policy that still has placeholders.`,
		Example: `  reprosign policy new --admin "$ALICE" --admin "$BOB" --log "$LOG" \
    --coordinator "$COORDINATOR,$COORDINATOR_NATS" --signer "$SIGNER,$SIGNER_NATS" \
    --publisher "$PUBLISHER,$PUBLISHER_NATS" --rebuilder "$GAMMA,$GAMMA_NATS" --rebuilder "$DELTA,$DELTA_NATS" \
    --suite stable --kind deb --backend debian --certificate "$FINGERPRINT" >policy.yaml`,
		Args: cobra.NoArgs,
		RunE: a.do(func(context.Context, []string) error {
			text, err := t.YAML(attest.At(time.Now()))
			if err != nil {
				return err
			}
			_, err = a.stdout.Write(text)
			return err
		}),
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&t.Admins, "admin", nil, "verifier key of an admin; may be given several times")
	flags.StringVar(&t.Log, "log", "", "verifier key of the log, named by its origin")
	flags.StringVar(&t.LogOperator, "log-operator", "", "operator of the log; required with --witness")
	flags.StringArrayVar(&t.Witnesses, "witness", nil, "verifier key and operator of a witness; may be given several times")
	flags.IntVar(&t.WitnessQuorum, "witness-quorum", 0, "witnesses that must cosign (default more than half)")
	flags.StringArrayVar(&t.Coordinators, "coordinator", nil, "verifier key and nkey of a coordinator; may be given several times")
	flags.StringArrayVar(&t.Signers, "signer", nil, "verifier key and nkey of a signer; may be given several times")
	flags.StringArrayVar(&t.Publishers, "publisher", nil, "verifier key and nkey of a publisher; may be given several times")
	flags.StringArrayVar(&t.Rebuilders, "rebuilder", nil, "verifier key and nkey of a rebuilder; may be given several times")
	flags.StringVar(&t.Suite, "suite", "stable", "name of the suite")
	flags.StringVar(&t.Architecture, "arch", "amd64", "architecture that the rebuilders build")
	flags.IntVar(&t.Threshold, "threshold", 0, "operators that must agree (default more than half)")
	flags.StringSliceVar(&t.Backends, "backend", []string{"debian"}, "back-ends allowed")
	flags.StringSliceVar(&t.Kinds, "kind", []string{"deb"}, "artifact kinds to sign")
	flags.StringVar(&t.Certificate, "certificate", "", "fingerprint of the OpenPGP signing key")
	flags.BoolVar(&t.Insecure, "insecure", false, "relax the rules, for a trial; all results are marked as insecure")
	return cmd
}
