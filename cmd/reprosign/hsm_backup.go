package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
)

func (a *app) hsmBackupCommand() *cobra.Command {
	var f signerFlags
	var o hsmadmin.BackupOptions
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Store an encrypted backup of the NetHSM",
		Long: `Download a backup of the whole NetHSM, check that it is complete, store it, and print the name of its file. Backups
are stored in /var/lib/reprosign-hsm-backup. If the signer's configuration is not in /etc/reprosign, they are stored
in state/hsm-backup beside it. Copy that directory to another machine.

The command needs no shares. It logs in as a user who can only make backups, and who cannot decrypt them. Each command that
changes the device ends with a backup too; --keep does not delete those.`,
		Example: `  reprosign hsm backup`,
		Args:    cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			return a.withHSM(f, func(d *hsmadmin.Device) error {
				stored, err := d.Backup(ctx, o)
				if err == nil {
					a.Printf("%s", stored.File)
				}
				return err
			})
		}),
	}
	f.defineSettingsFlag(cmd)
	cmd.Flags().IntVar(&o.Keep, "keep", hsmbackup.DefaultKeep, "delete all but this many backups of this command; 0 keeps all")
	secretFileFlag(cmd, &o.Passphrase, "passphrase", "`file` or credential:NAME with the passphrase of the user who makes backups (default private/hsm-backup/passphrase beside the configuration file)")
	return cmd
}

func (a *app) hsmRestoreCommand() *cobra.Command {
	var f signerFlags
	var o hsmadmin.RestoreOptions
	var rehearse bool
	cmd := &cobra.Command{
		Use:   "restore [FILE]",
		Short: "Restore a backup to a new NetHSM, and switch the signer to it",
		Long: `Restore FILE, or the newest backup, to a NetHSM that is new or was reset. A device that is in use is refused, so no key
is ever deleted. The command unlocks the device, checks each key against its certificate, records the restore for monitors,
and writes --url and --hsm-trust to the signer's configuration. However old the backup is, the device ends with today's
passphrases, and with a new backup.

Run the command again after an interruption: it continues.

With --rehearse, the command only tests the backup and the shares on a spare device. The signer keeps using its
current device.`,
		Example: `  reprosign hsm restore --url https://192.0.2.3 --share first.share --share second.share`,
		Args:    cobra.MaximumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			o.File = optionalArg(args, 0)
			return a.withHSM(f, func(d *hsmadmin.Device) (err error) {
				if strings.HasPrefix(o.URL, "https:") { // a new device has a different TLS certificate
					if o.Trust, err = (netHSM{app: a}).Trust(ctx, o.URL, o.Trust); err != nil {
						return err
					}
				}
				if rehearse {
					return a.rehearseHSMRestore(ctx, d, o)
				}
				r, err := d.Restore(ctx, o)
				// Report the restore even if a later step failed.
				if r.File != "" {
					a.explainHSMRestore(r, d, o.DryRun)
				}
				return err
			})
		}),
	}
	f.define(cmd)
	f.hsm.defineDeviceFlags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&o.URL, "url", "", "address of the new NetHSM (default nethsm.url in the configuration)")
	flags.StringVar(&o.Trust, "hsm-trust", "", "sha256: and the digest of the new NetHSM's TLS certificate (default nethsm.trust in the configuration; with --url, ask)")
	flags.BoolVar(&o.DryRun, "dry-run", false, "check the device, the shares and that the backup is complete, and change nothing")
	flags.BoolVar(&rehearse, "rehearse", false, "restore to the spare device at --url, check its keys and lock it; the configuration is not changed")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "rehearse")
	return cmd
}

func (a *app) rehearseHSMRestore(ctx context.Context, d *hsmadmin.Device, o hsmadmin.RestoreOptions) error {
	r, err := d.Rehearse(ctx, o)
	if err == nil {
		a.PrintStep("ok", fmt.Sprintf("%s can be restored; these keys in it match their certificates: %s", r.File, cmp.Or(strings.Join(r.Keys, ", "), "none")))
	}
	return err
}

func (a *app) explainHSMRestore(r hsmadmin.Restored, d *hsmadmin.Device, dryRun bool) {
	b, device := r.Backup, d.Settings.NetHSM
	what := r.File
	if !b.Time.IsZero() {
		what = fmt.Sprintf("the backup of %s (%s)", b.Time.Format(time.RFC3339), r.File)
	}
	if dryRun {
		a.PrintStep("ok", fmt.Sprintf("%s is complete, and the NetHSM at %s is ready for the restore; nothing was changed", what, device.URL))
		a.Hintf("not tested: whether the passphrases open this backup; only a device can tell, so use --rehearse for that")
		return
	}
	a.PrintStep("ok", fmt.Sprintf("the NetHSM at %s has %s", device.URL, what))
	if len(r.Keys) > 0 {
		a.PrintStep("ok", "these keys match their certificates: "+strings.Join(r.Keys, ", "))
	}
	if r.Moved {
		a.Hintf("the configuration now names the new device; restart the signer")
	}
	a.Hintf("if the old device still exists, reset it to its factory state; if it was stolen, run reprosign hsm rotate")
}
