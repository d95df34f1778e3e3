package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
)

func (a *app) hsmCommand() *cobra.Command {
	return group("hsm", "Set up, check, back up and restore the NetHSM, on the signer's machine",
		a.hsmPinCommand(),
		a.hsmSetupCommand(),
		a.hsmCheckCommand(),
		a.hsmUnlockCommand(),
		a.hsmRotateCommand(),
		a.hsmBackupCommand(),
		a.hsmRestoreCommand(),
	)
}

// withHSM opens the NetHSM in the signer's settings, calls work, and closes the device.
func (a *app) withHSM(f signerFlags, work func(*hsmadmin.Device) error) error {
	s, err := setup.RequireSigner(a.signerFile(f))
	if err != nil {
		return err
	}
	if s.Kind() != setup.NetHSM {
		return failure.Usagef("this command is for a NetHSM, but the signer's configuration has the table [%s]; see docs/operate/other-devices.md", s.Kind())
	}
	d, err := netHSM{a, f.hsm}.open(s)
	if err != nil {
		return err
	}
	defer d.Close()
	err = work(d)
	if errors.Is(err, key.ErrUnavailable) {
		return failure.New(failure.Unavailable, err)
	}
	return err
}

func (a *app) hsmPinCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "pin URL",
		Short: "Print the TLS fingerprint of a NetHSM",
		Long: `Print the TLS fingerprint of a device: the SHA-256 of the certificate that it presents. The setting nethsm.trust and
the flag --hsm-trust take it. It is not a PIN and not secret. No passphrase is sent.

You will trust whichever device answers at this address, so use a direct cable or a network that only you control.`,
		Example: `  reprosign hsm pin https://192.168.1.1`,
		Args:    cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			trust, err := nethsm.Identify(ctx, args[0])
			switch {
			case errors.Is(err, key.ErrUnavailable):
				return failure.New(failure.Unavailable, err)
			case err != nil:
				return failure.New(failure.Usage, err)
			}
			a.Printf("%v", trust)
			return nil
		}),
	}
}

func (a *app) hsmSetupCommand() *cobra.Command {
	var f signerFlags
	var o hsmadmin.SetupOptions
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "setup",
		Short: "Make the NetHSM match the signer's configuration",
		Long: `Make the NetHSM match the signer's configuration: namespace, users, tags, clock, boot mode and keys. A new device is
provisioned. A table [[certificate]] whose file is missing gets a key, a certificate and a revocation certificate.
A change ends with a backup. No key is ever deleted, and a lost key is never replaced by a new one.

With --holder and --threshold, the unlock, backup and administrator passphrases are generated and sealed in one
file, which only several holders together can open. If the device already has passphrases, they are replaced, and
the files with the old passphrases are removed. From then on, pass --share to commands that need an administrator.
Without a sealed file, these commands ask for the passphrases, unless you name files that contain them.

If it is interrupted, run it again, and it continues. If nothing differs, it changes nothing.`,
		Example: `  reprosign hsm setup --threshold 2 --holder first=first.pub --holder second=second.pub --holder third=third.pub
  reprosign hsm setup --share first.share --share third.share --dry-run`,
		Args: cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			return a.withHSM(f, func(d *hsmadmin.Device) error {
				if dryRun {
					return a.printHSMPlan(ctx, d, o, f.hsm.newSignerPassphrase)
				}
				err := d.Setup(ctx, o)
				if err == nil {
					a.Printf("The HSM matches the configuration.")
				}
				return err
			})
		}),
	}
	f.define(cmd)
	f.hsm.defineDeviceFlags(cmd)
	f.hsm.holders.define(cmd)
	f.hsm.defineChangeFlags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be changed, and change nothing")
	cmd.Flags().BoolVar(&o.NewDevice, "new-device", false, "accept a different device than expected, even if it lacks the keys")
	cmd.Flags().StringArrayVar(&o.RemoveUsers, "remove-user", nil, "delete this user from the device; may be given several times")
	cmd.Flags().StringArrayVar(&o.RetireKeys, "retire-key", nil, "end the signer's access to this key, which its configuration must no longer name; the key stays in the device")
	return cmd
}

// printHSMPlan prints the changes that hsm setup would make. It returns an error for
// differences that setup cannot fix.
func (a *app) printHSMPlan(ctx context.Context, d *hsmadmin.Device, o hsmadmin.SetupOptions, newPassphrase bool) error {
	list, err := d.Plan(ctx, o)
	if err != nil {
		return err
	}
	if newPassphrase {
		list = append(list, hsmadmin.Difference{Change: "give the signer a new passphrase"})
	}
	if len(list) == 0 {
		a.Printf("Nothing to do: the HSM matches the configuration.")
	}
	for _, difference := range list {
		if difference.Change != "" {
			a.Printf("Would %s.", difference.Change)
		}
	}
	return hsmadmin.Unfixed(list)
}

func (a *app) hsmUnlockCommand() *cobra.Command {
	var f signerFlags
	cmd := &cobra.Command{
		Use:   "unlock",
		Short: "Unlock the NetHSM after a restart",
		Long: `Unlock a NetHSM that was restarted or locked. The signer then resumes by itself. If the passphrases are sealed, the
command needs the holders' shares; otherwise it needs the unlock passphrase. It asks at the terminal for anything
that you do not pass as a flag.`,
		Example: `  reprosign hsm unlock --share first.share --share third.share`,
		Args:    cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			return a.withHSM(f, func(d *hsmadmin.Device) error {
				err := d.Unlock(ctx)
				if err == nil {
					a.Printf("The HSM is operational.")
				}
				return err
			})
		}),
	}
	f.defineSettingsFlag(cmd)
	f.hsm.shares.define(cmd)
	f.hsm.defineUnlockFlag(cmd)
	return cmd
}

func (a *app) hsmRotateCommand() *cobra.Command {
	var f signerFlags
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Replace all passphrases of the NetHSM, and the shares",
		Long: `Replace the unlock, backup and administrator passphrases, and the passphrases of the signer and of the backup user.
Then make a backup, and seal the passphrases with new shares. The signing keys stay the same, and the signer keeps
signing.

Do this when an administrator has left. Pass --holder for every holder, including the holders who stay; a name
without a file keeps that holder's key. The sealed file keeps the old passphrases, because older backups need them.

After an interruption, run it again with the same shares. It remembers the new holders.`,
		Example: `  reprosign hsm rotate --share first.share --share third.share --holder first --holder third --holder fourth=fourth.pub`,
		Args:    cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			return a.withHSM(f, func(d *hsmadmin.Device) error { return d.Rotate(ctx) })
		}),
	}
	f.define(cmd)
	f.hsm.defineDeviceFlags(cmd)
	f.hsm.holders.define(cmd)
	return cmd
}

// hsmCheckDocument is the JSON output of reprosign hsm check.
type hsmCheckDocument struct {
	Schema string `json:"schema"`
	OK     bool   `json:"ok"`
	hsmadmin.Report
}

func (a *app) hsmCheckCommand() *cobra.Command {
	var f signerFlags
	var output string
	var asAdmin bool
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Compare the NetHSM with the signer's configuration",
		Long: `Report each difference between the NetHSM and the signer's configuration, rights that the signer does not need, a wrong
clock, a changed TLS key, and a missing or old backup. The command changes nothing and makes no signature.

With shares or the administrator's passphrase, it also checks the device's id, known faults of its firmware, and who
else can use the keys. Without them it says what it could not check.

The exit status is 0 if nothing was found, 7 if there are only warnings, 1 for a difference or a needless right,
and 5 if the HSM is unavailable.`,
		Example: `  reprosign hsm check
  reprosign hsm check --share first.share --share third.share -o json`,
		Args: cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			return a.withHSM(f, func(d *hsmadmin.Device) error {
				report, err := d.Check(ctx, asAdmin || d.HasAdmin())
				if err != nil {
					return err
				}
				return a.printHSMReport(report, output)
			})
		}),
	}
	f.define(cmd)
	f.hsm.defineAdminFlag(cmd)
	cmd.Flags().BoolVar(&asAdmin, "as-admin", false, "ask at the terminal for shares or the administrators' passphrases, and check everything")
	console.OutputFlag(cmd, &output, "text", "json")
	return cmd
}

// printHSMReport prints report in the format output. If it contains a warning or worse,
// printHSMReport returns an error that carries the exit status.
func (a *app) printHSMReport(report hsmadmin.Report, output string) error {
	worst := health.Worst(report.Findings)
	if output == "json" {
		if err := a.PrintJSON(hsmCheckDocument{"reprosign/hsm-check/v1", !worst.AtLeast(health.Warning), report}); err != nil {
			return err
		}
	} else {
		a.printBrief(report.Findings)
		for _, what := range report.Unchecked {
			a.PrintStep("not checked", what)
		}
	}
	switch {
	case worst.AtLeast(health.Problem):
		return failure.Newf(failure.Failed, "the HSM is not as it should be")
	case worst == health.Warning:
		return failure.Newf(failure.Alarm, "the HSM needs attention soon")
	default:
		return nil
	}
}
