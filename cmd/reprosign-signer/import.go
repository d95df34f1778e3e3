package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/signerd"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

func importCommand(environ []string) *cobra.Command {
	var i signerd.Import
	cmd := &cobra.Command{
		Use:   "import SECRET-KEY-FILE --config FILE --key ID --admin USER --out FILE",
		Short: "Move an OpenPGP key that users trust already into the HSM",
		Long: `Move an OpenPGP key that users trust already into the NetHSM that the settings name. SECRET-KEY-FILE is the output of
gpg --export-secret-keys. Use /dev/stdin to read it from a pipe, so that there is no other copy of it. The certificate
does not change, so users have nothing to do. If it must be repaired first, the command prints how.

The HSM signs a test text once. The certificate is written to a file, armored.
The fingerprint of its signing key is printed on standard output; add it to the policy. If the command
is interrupted, run it again: it continues where it stopped.

The command asks for passphrases on the terminal, unless you name files with mode 0600. The key is protected only when all
other copies of it are destroyed; docs/operate/hsm.md lists where they can be.`,
		Example:       `  gpg --export-secret-keys FINGERPRINT | reprosign-signer import /dev/stdin --config signer.toml --key stable --admin releases~admin --out stable.asc`,
		Args:          cobra.ExactArgs(1),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmd.Flags().StringVar(&i.Settings, "config", "", "configuration file of the signer (TOML)")
	cmd.Flags().StringVar(&i.Key, "key", "", "id for the key in the HSM")
	cmd.Flags().StringVar(&i.Admin, "admin", "", "administrator of the HSM, in the same namespace as the signer's operator")
	cmd.Flags().StringVar(&i.AdminPassphrase, "admin-passphrase", "", "file with the administrator's passphrase")
	cmd.Flags().StringVar(&i.Fingerprint, "fingerprint", "", "key to move, if several keys in the file can sign")
	cmd.Flags().StringVar(&i.Passphrase, "passphrase", "", "file with the passphrase of the secret key")
	cmd.Flags().StringVar(&i.Out, "out", "", "file for the certificate")
	daemon.Require(cmd, "config", "key", "admin", "out")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		i.SecretKey = arguments[0]
		return i.Run(cmd.Context(), environ, cmd.OutOrStdout(), cmd.ErrOrStderr())
	}
	return cmd
}
