package main

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
)

func (a *app) signerCommand() *cobra.Command {
	return group("signer", "Prepare the HSM and add signing keys, on the signer's machine", a.signerPrepareCommand(), a.signerAddKeyCommand(), a.signerRemoveCommand())
}

// signerFlags holds the flags that locate the signer's settings and give administrative
// access to its HSM.
type signerFlags struct {
	settings string
	hsm      hsmFlags
}

func (s *signerFlags) defineSettingsFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.settings, "signer-config", "", "configuration file of the signer (default signer.toml beside the file of --config, or in /etc/reprosign)")
}

func (s *signerFlags) define(cmd *cobra.Command) {
	s.defineSettingsFlag(cmd)
	s.hsm.shares.define(cmd)
	cmd.Flags().StringVar(&s.hsm.namespace, "namespace-passphrase", "", "file with the passphrase of the HSM's user NAMESPACE~admin (default the one of init, or ask)")
}

// signerFile returns the path of the signer's settings file, which may not exist. It tries
// --signer-config, then the directory of the user's configuration file, and then the
// system's directory.
func (a *app) signerFile(f signerFlags) string {
	if f.settings != "" {
		return f.settings
	}
	if userConfig, err := a.configFile(); err == nil && userConfig != "" {
		beside := filepath.Join(filepath.Dir(userConfig), setup.SignerFile)
		// An explicitly named configuration belongs to its own installation, so do not fall
		// back to the system's signer.
		if _, err := os.Stat(beside); err == nil || a.config+a.getenv(config.FileVariable) != "" {
			return beside
		}
	}
	return setup.Place{}.Public(setup.SignerFile)
}

func (a *app) signerPrepareCommand() *cobra.Command {
	var f signerFlags
	cmd := &cobra.Command{
		Use:   "prepare",
		Short: "Create the signer's namespace and users in its NetHSM",
		Long: `Set up the NetHSM as reprosign hsm setup does, but without creating keys. A new device is provisioned first. The
command then creates the namespace and three users: the operator in the setting nethsm.user, NAMESPACE~admin for
adding keys, and a user for backups. The operator gets the passphrase in the setting nethsm.passphrase. The command
asks for the other passphrases at the terminal, unless you name files of mode 0600, or holders.

Run it again after an interruption, with the same passphrases: it continues.`,
		Example: `  reprosign signer prepare`,
		Args:    cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			return a.withHSM(f, func(d *hsmadmin.Device) error {
				err := d.Setup(ctx, hsmadmin.SetupOptions{UsersOnly: true})
				if err == nil {
					a.Donef("the HSM is ready")
					a.Hintf("to create a signing key, run `reprosign signer add-key`")
				}
				return err
			})
		}),
	}
	f.define(cmd)
	f.hsm.defineDeviceFlags(cmd)
	f.hsm.holders.define(cmd)
	return cmd
}

// newKeyFlags holds the flags for creating or importing an additional signing key.
type newKeyFlags struct {
	signer signerFlags
	// old names an existing key to use instead of a new one.
	old     setup.KeyImport
	userID  string
	keyType setup.KeyType
}

func (k *newKeyFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringVar(&k.userID, "user-id", "", "owner of a new key, as users see it: Name <address>")
	importFlags(cmd, &k.old)
	keyTypeFlag(cmd, &k.keyType)
	k.signer.define(cmd)
	k.signer.hsm.defineChangeFlags(cmd)
	cmd.MarkFlagsMutuallyExclusive("key-type", "import-key")
	cmd.MarkFlagsMutuallyExclusive("user-id", "import-key")
}

func keyTypeFlag(cmd *cobra.Command, t *setup.KeyType) {
	cmd.Flags().StringVar((*string)(t), "key-type", "", "type of a new key: ed25519, or rsa4096 for rpm and other clients that cannot verify that (default ed25519, or rsa4096 if this command sets up rpm)")
}

func (a *app) newKey(f newKeyFlags) setup.NewKey {
	return setup.NewKey{Signer: a.signerFile(f.signer), UserID: f.userID, Type: f.keyType, Import: f.old}
}

func (a *app) signerAddKeyCommand() *cobra.Command {
	var f newKeyFlags
	var approved bool
	var lifetime *time.Duration
	cmd := &cobra.Command{
		Use:   "add-key ID (--user-id TEXT | --import-key FILE | --certificate FILE)",
		Short: "Give the signer one more signing key",
		Long: `Have the HSM create a signing key and its OpenPGP certificate, or import a key that users trust already. Then add both
to the signer's configuration. A running signer loads them automatically. It signs nothing with the key until a policy names it.
With --certificate the command uses a key that the device holds already, such as the key on an OpenPGP card.

ID is the name of the key in the HSM: SUITE for the files of a suite, SUITE.INDEX for an index, SUITE_approved for
approvals. The certificate is written to certificates/ID.asc beside the settings, and its fingerprint is printed on
standard output.

A new certificate does not expire, unless you pass --lifetime. A certificate for approvals expires after two years.

reprosign suite add, index add and approvals enable do this themselves if the signer is on their machine. Run the command
again after an interruption: it continues.`,
		Example: `  reprosign signer add-key testing --user-id 'Example testing <packages@example.org>'
  gpg --export-secret-keys FINGERPRINT | reprosign signer add-key stable.apt --import-key /dev/stdin`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			k, nextCommand := a.newKey(f), "reprosign suite add or reprosign index add"
			k.Approved = approved
			k.Lifetime = lifetime
			if approved {
				nextCommand = "reprosign approvals enable"
			}
			c, err := a.installer(f.signer.hsm).AddKey(ctx, args[0], k)
			if err != nil {
				return err
			}
			a.Printf("%s", c.Fingerprint())
			a.Hintf("the certificate is in %s; pass this file to %s with --certificate", c.File, nextCommand)
			a.Hintf("if it is to replace a key that is still valid: reprosign-signer key rotate OLD.asc %s", shellPath(c.File))
			a.Hintf("if it is to replace a revoked key: %s (%s)", signingkey.ReplaceCommand(shellPath(c.File), "OLD.asc"), signingkey.ReplacementPage)
			return nil
		}),
	}
	f.define(cmd)
	existingKeyFlag(cmd, &f.old)
	cmd.Flags().BoolVar(&approved, "approved", false, "the key is for approvals; the user id of a new key gets the comment (approved, not rebuilt)")
	cmd.Flags().Func("lifetime", "days or years until a new certificate expires, such as 90d or 2y, or none", func(value string) error {
		parsed, err := signingkey.ParseLifetime(value)
		lifetime = &parsed
		return err
	})
	cmd.MarkFlagsMutuallyExclusive("certificate", "user-id")
	cmd.MarkFlagsMutuallyExclusive("lifetime", "certificate")
	cmd.MarkFlagsMutuallyExclusive("lifetime", "import-key")
	return cmd
}
