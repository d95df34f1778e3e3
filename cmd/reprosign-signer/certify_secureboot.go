package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/signerd"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/program"
)

func certifySecureBootCommand(environ []string) *cobra.Command {
	var file string
	var n signingkey.CertifyX509Options
	cmd := &cobra.Command{
		Use:   "certify-secure-boot --config FILE --key ID --subject NAME --out FILE",
		Short: "Create the X.509 certificate of an RSA key in the HSM, or a request for one",
		Long: `Have an RSA key in the HSM sign its own X.509 certificate for Secure Boot, or with --request a request to a certificate
authority. The key must have no OpenPGP certificate. The signature is recorded, so that the HSM's count stays explained.

The result is written to a new file, in PEM. A certificate does not expire, and its fingerprint is printed on standard
output. reprosign secure-boot enable creates a key and its certificate in one step (docs/guides/secure-boot.md).`,
		Example: `  reprosign-signer certify-secure-boot --config /etc/reprosign/signer.toml --key boot --subject 'Example Secure Boot' --out boot.crt`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			m, err := signerd.OpenMachine(file, environ, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			defer m.Close()
			return m.Ceremony(cmd.OutOrStdout()).CertifyX509(cmd.Context(), n)
		},
	}
	cmd.Flags().StringVar(&file, "config", "", "configuration file of the signer (TOML)")
	cmd.Flags().StringVar(&n.ID, "key", "", "id of the key in the HSM")
	cmd.Flags().StringVar(&n.Subject, "subject", "", "name in the certificate, which firmware shows")
	cmd.Flags().StringVar(&n.Out, "out", "", "new file for the result")
	cmd.Flags().BoolVar(&n.Request, "request", false, "write a certificate request (PKCS #10) instead")
	program.Require(cmd, "config", "key", "subject", "out")
	return cmd
}
