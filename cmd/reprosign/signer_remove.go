package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
)

func (a *app) signerRemoveCommand() *cobra.Command {
	var dryRun, yes bool
	cmd := &cobra.Command{
		Use:   "remove",
		Short: "Delete a signer that has moved to another machine",
		Long: `Delete the signer beside your settings, with its keys, its state and all passphrases of the HSM. Certificates and the
HSM's encrypted backups stay. Under systemd the command stops the signer's services.

The command refuses to run until reprosign invite signer --move has handed everything over, and the policy no longer
names this signer. Check first that the new signer can sign (docs/operate/signers.md). If the command is
interrupted, run it again, and it continues.`,
		Example: `  reprosign signer remove --dry-run`,
		Args:    cobra.NoArgs,
	}
	cmd.RunE = a.runE(func(ctx context.Context, _ []string) error {
		r, err := a.planSignerRemoval(ctx)
		if err != nil {
			return err
		}
		if len(r.Paths) == 0 {
			a.Printf("Nothing to do: %s has no signer.", r.Public(""))
			return nil
		}
		a.Printf("To be deleted:")
		for _, path := range r.Paths {
			a.Printf("  %s", path)
		}
		if dryRun {
			return nil
		}
		if !yes && a.interactive() {
			sure, err := confirm(ctx, "Has the new signer joined with the last invitation, and signed?", "no")
			if err != nil {
				return err
			}
			if !sure {
				return errors.New("nothing was deleted")
			}
		}
		if err := a.installer(hsmFlags{}).RemoveSigner(ctx, r); err != nil {
			return err
		}
		a.Printf("The signer is removed.")
		a.Warnf("earlier backups of this machine still have its passphrases; replace them on the new signer (docs/operate/signers.md)")
		return nil
	})
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be deleted, and delete nothing")
	cmd.Flags().BoolVar(&yes, "yes", false, "delete without asking; without a terminal, the command never asks")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

// planSignerRemoval checks the signer beside the user's configuration against the newest
// policy, and returns what removing it would delete.
func (a *app) planSignerRemoval(ctx context.Context) (setup.SignerRemoval, error) {
	conn, err := a.connect(ctx)
	if err != nil {
		return setup.SignerRemoval{}, err
	}
	defer conn.Close()
	newest, err := a.newestPolicy(ctx, conn)
	if err != nil {
		return setup.SignerRemoval{}, err
	}
	// Do not use [app.signerFile], which may belong to a different installation than this
	// policy.
	own, err := a.configFile()
	if err != nil {
		return setup.SignerRemoval{}, err
	}
	return setup.PlanSignerRemoval(own, newest)
}
