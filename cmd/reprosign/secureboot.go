package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
)

func (a *app) secureBootCommand() *cobra.Command {
	return group("secure-boot", "Let a suite sign EFI programs for Secure Boot",
		a.secureBootEnableCommand(), a.secureBootAddKeyCommand(), a.secureBootRemoveCommand())
}

func secureBootKeyFlags(cmd *cobra.Command, k *setup.SecureBootKey, signer *signerFlags) {
	cmd.Flags().StringVar(&k.Subject, "subject", "", "name in a new certificate, which firmware shows (default the installation's owner and the key's id)")
	cmd.Flags().StringVar(&k.Certificate, "certificate", "", "file with an X.509 certificate, PEM or DER, of a key that the device has already, or gets from --import-key")
	cmd.Flags().StringVar(&k.Import, "import-key", "", "private key of --certificate, PEM or DER: a file of mode 0600, or /dev/stdin")
	cmd.MarkFlagsMutuallyExclusive("subject", "certificate")
	signer.define(cmd)
}

func (a *app) secureBootEnableCommand() *cobra.Command {
	f := additionFlags{proposal: proposalFlags{ownKey: true}}
	var k setup.SecureBootKey
	var suite string
	cmd := &cobra.Command{
		Use:   "enable",
		Short: "Give a suite a key and a certificate for Secure Boot",
		Long: `Let a suite sign the EFI programs that its rebuilders agree on. The HSM creates an RSA-2048 key that signs nothing else,
and its X.509 certificate. A running signer loads them. Then the command creates the next policy as reprosign policy edit
does. That policy names the certificate, and lets the suite admit executables.

To go on with a key that machines have enrolled already, pass --certificate and --import-key.

A suite that has a certificate gets a second one with --key-id or --certificate. Both then sign each program.

If the signer is on another machine, the command prints what to run there. Copy the certificate back, and run the
command again with --certificate. After an interruption, run it again: it continues.

Without --key, it signs with the admin key that reprosign init or reprosign join stored beside the configuration.`,
		Example: `  reprosign secure-boot enable --suite stable --key admin-1.pem
  reprosign secure-boot enable --suite stable --certificate issued.crt --key admin-1.pem
  reprosign secure-boot enable --suite stable --certificate db.crt --import-key db.key --key admin-1.pem`,
		Args: cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			return a.withAddition(ctx, f, func(i setup.Installer, addition setup.Addition) (setup.Added, error) {
				result, err := i.EnableSecureBoot(ctx, addition, suite, k)
				return setup.Added{Result: result}, err
			}, func(setup.Added) {})
		}),
	}
	cmd.Flags().StringVar(&suite, "suite", "", "suite that signs EFI programs (default the only one)")
	cmd.Flags().StringVar(&k.ID, "key-id", "", "id of the key in the HSM (default SUITE_secureboot)")
	secureBootKeyFlags(cmd, &k, &f.key.signer)
	a.defineProposalFlags(cmd, &f.proposal)
	return cmd
}

func (a *app) secureBootAddKeyCommand() *cobra.Command {
	var f signerFlags
	var k setup.SecureBootKey
	cmd := &cobra.Command{
		Use:   "add-key ID",
		Short: "Give the signer a key for Secure Boot, on the signer's machine",
		Long: `Have the HSM create an RSA-2048 key and its X.509 certificate, and add both to the signer's configuration. With --certificate,
add another certificate of a key that the device has already, such as one from your certificate authority. With
--import-key too, the device imports that key first.

The certificate is written to certificates/ beside the settings, and its fingerprint is printed on standard output. It
signs nothing until a policy names it. reprosign secure-boot enable does all this itself if the signer is on its machine.
Run the command again after an interruption: it continues.`,
		Example: `  reprosign secure-boot add-key stable_secureboot --subject 'Example Secure Boot'`,
		Args:    cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			k.ID = args[0]
			c, err := a.installer(f.hsm).AddSecureBootKey(ctx, a.signerFile(f), k)
			if err != nil {
				return err
			}
			a.Printf("%s", c.Fingerprint())
			a.Hintf("the certificate is in %s; pass this file to reprosign secure-boot enable with --certificate", c.File)
			return nil
		}),
	}
	secureBootKeyFlags(cmd, &k, &f)
	return cmd
}

func (a *app) secureBootRemoveCommand() *cobra.Command {
	f := proposalFlags{ownKey: true}
	cmd := &cobra.Command{
		Use:   "remove CERTIFICATE",
		Short: "Remove a certificate for Secure Boot from the policy",
		Long: `Remove a certificate from the policy. Name it by its file or its fingerprint. If you remove a suite's last
certificate, the suite no longer signs for Secure Boot. The key stays in the HSM, and machines trust it until you
remove the certificate from them too.`,
		Example: `  reprosign secure-boot remove certificates/stable_secureboot.crt --key admin-1.pem`,
		Args:    cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			return a.withProposal(ctx, f, func(p policyedit.Proposal) (policyedit.Result, error) {
				return setup.RemoveSecureBoot(ctx, p, args[0])
			})
		}),
	}
	a.defineProposalFlags(cmd, &f)
	return cmd
}
