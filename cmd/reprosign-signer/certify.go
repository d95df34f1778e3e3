package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/signerd"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

// certification holds the flags of the certify command, which creates the OpenPGP
// certificate of a key in the hardware security module (HSM).
type certification struct {
	file            string // the signer's settings file
	key, userID     string
	lifetime        string
	out, revocation string
}

func certifyCommand(environ []string) *cobra.Command {
	var c certification
	cmd := &cobra.Command{
		Use:   "certify --config FILE --key ID --user-id TEXT --out FILE",
		Short: "Create the OpenPGP certificate of a key in the HSM",
		Long: `Create the OpenPGP certificate of a key in the HSM that the settings name.
The HSM makes two signatures: one for the certificate, and one for a revocation certificate. Keep that private, and
store a copy elsewhere: it revokes the key even if the HSM is lost.

The certificate is written to a new file, armored. Its fingerprint is printed on standard output; add it to the
policy. Time and user id cannot be changed later. Keep the file, and give it to everybody who verifies signatures.`,
		Example:       `  reprosign-signer certify --config /etc/reprosign/signer.toml --key stable --user-id 'Example stable <stable@example.org>' --out stable.asc`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmd.Flags().StringVar(&c.file, "config", "", "configuration file of the signer (TOML)")
	cmd.Flags().StringVar(&c.key, "key", "", "id of the key in the HSM")
	cmd.Flags().StringVar(&c.userID, "user-id", "", "owner of the key, usually written as Name <address>")
	cmd.Flags().StringVar(&c.lifetime, "lifetime", "none", "days or years until it expires, such as 90d or 2y, or none")
	cmd.Flags().StringVar(&c.out, "out", "", "new file for the certificate")
	cmd.Flags().StringVar(&c.revocation, "revocation", "", "new file for the revocation certificate (default the name in --out, with the ending .rev)")
	daemon.Require(cmd, "config", "key", "user-id", "out")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return c.run(cmd.Context(), environ, cmd.OutOrStdout(), cmd.ErrOrStderr())
	}
	return cmd
}

// run creates the certificate with the signer's device, and prints its fingerprint.
func (c certification) run(ctx context.Context, environ []string, stdout, stderr io.Writer) error {
	lifetime, err := signingkey.ParseLifetime(c.lifetime)
	if err != nil {
		return &daemon.UsageError{Err: err}
	}
	m, err := signerd.OpenMachine(c.file, environ, stderr)
	if err != nil {
		return err
	}
	defer m.Close()
	fingerprint, err := m.Ceremony(stdout).Certify(ctx, signingkey.CertifyOptions{
		ID: c.key, UserID: c.userID, Lifetime: lifetime, Out: c.out,
		Revocation: cmp.Or(c.revocation, strings.TrimSuffix(c.out, ".asc")+".rev"),
	})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(stdout, fingerprint)
	return err
}

func certifySecureBootCommand(environ []string) *cobra.Command {
	var file string
	var options signingkey.CertifyX509Options
	cmd := &cobra.Command{
		Use:   "certify-secure-boot --config FILE --key ID --subject NAME --out FILE",
		Short: "Create the X.509 certificate of an RSA key in the HSM, or a request for one",
		Long: `Create a self-signed X.509 certificate for Secure Boot from an RSA key in the HSM. With --request, create a request
for a certificate authority instead. The key must not have an OpenPGP certificate. The signature is recorded, so
that the HSM's count of signatures still matches the records.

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
			return m.Ceremony(cmd.OutOrStdout()).CertifyX509(cmd.Context(), options)
		},
	}
	cmd.Flags().StringVar(&file, "config", "", "configuration file of the signer (TOML)")
	cmd.Flags().StringVar(&options.ID, "key", "", "id of the key in the HSM")
	cmd.Flags().StringVar(&options.Subject, "subject", "", "name in the certificate, which firmware shows")
	cmd.Flags().StringVar(&options.Out, "out", "", "new file for the result")
	cmd.Flags().BoolVar(&options.Request, "request", false, "write a certificate request (PKCS #10) instead")
	daemon.Require(cmd, "config", "key", "subject", "out")
	return cmd
}
