package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/hsm"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
)

func (a *app) hsmBackupCommand() *cobra.Command {
	var f signerFlags
	var o hsm.BackupOptions
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Store an encrypted backup of the NetHSM",
		Long: `Download a backup of the whole NetHSM, check that it is complete, store it, and print the name of its file. It goes to
/var/lib/reprosign-hsm-backup, or to state/hsm-backup beside settings that are not in /etc/reprosign. Copy that directory
to another machine.

The command needs no shares. It logs in as a user who can only make backups, and who cannot decrypt them. Each command that
changes the device ends with a backup too; --keep does not delete those.`,
		Example: `  reprosign hsm backup`,
		Args:    cobra.NoArgs,
		RunE: a.do(func(ctx context.Context, _ []string) error {
			return a.withHSM(f, func(d *hsm.Device) error {
				stored, err := d.Backup(ctx, o)
				if err == nil {
					a.print("%s", stored.File)
				}
				return err
			})
		}),
	}
	f.settingsFlag(cmd)
	cmd.Flags().IntVar(&o.Keep, "keep", hsmbackup.DefaultKeep, "delete all but this many backups of this command; 0 keeps all")
	secretFileFlag(cmd, &o.Passphrase, "passphrase", "`file` or credential:NAME with the passphrase of the user who makes backups (default private/hsm-backup/passphrase beside the settings)")
	return cmd
}
