package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
)

func (a *app) policyCommand() *cobra.Command {
	return group("policy", "Write, check, sign and show policies",
		a.policyNewCommand(), a.policyEditCommand(), a.policyCheckCommand(), a.policySignCommand(), a.policyShowCommand())
}

func (a *app) policyShowCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "show ENVELOPE",
		Short: "Print a signed policy as YAML or JSON",
		Long: `Print a signed policy in YAML, as admins write it, or in canonical JSON, which is what they sign. Signatures are not
verified; use reprosign policy check for that.`,
		Example: `  reprosign policy show policy.json
  reprosign policy show policy.json -o json | sha256sum`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			p, err := policyedit.Read(args[0])
			if err != nil {
				return err
			}
			text, err := p.YAML()
			if output == "json" {
				text, err = p.Encode()
			}
			if err != nil {
				return err
			}
			_, err = a.stdout.Write(text)
			return err
		}),
	}
	outputFlag(cmd, &output, "yaml", "json")
	return cmd
}

// newestPolicy returns the coordinator's newest policy that follows from the trust file.
func (a *app) newestPolicy(ctx context.Context, conn *bus.Conn) (*policy.Version, error) {
	trust, err := a.trust()
	if err != nil {
		return nil, err
	}
	return policyedit.Newest(ctx, conn, trust.Policy)
}
