package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/cmd/internal/signerd"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

// keyCommands builds the subcommands of "key", and holds their common flags: config is
// --config, and id is --key.
type keyCommands struct {
	environ    []string
	config, id string
}

func keyCommand(environ []string) *cobra.Command {
	k := &keyCommands{environ: environ}
	cmd := &cobra.Command{
		Use:   "key",
		Short: "Extend, merge, rotate and revoke OpenPGP certificates",
		Long: `Extend, merge, rotate and revoke OpenPGP certificates. Run these commands on the signer's machine, as the user who
installed it. The signer can keep running. The commands record each signature, so that the HSM's count of signatures
still matches the records. docs/operate/signing-key.md shows the whole life of a key.

Without --config, they look for signer.toml above and beside the certificate, in the working directory, in ./reprosign,
beside the file in REPROSIGN_CONFIG, and in /etc/reprosign. The file and the directories above it must
belong to you or to root, and others must not be able to replace it.`,
		Args: daemon.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.PersistentFlags().StringVar(&k.config, "config", "", "configuration file of the signer (TOML)")
	cmd.AddCommand(k.extend(), k.merge(), k.rotate(), k.revoke())
	return cmd
}

// runE returns the RunE function of a subcommand whose first argument is a certificate
// file. That function opens the signer's settings, from --config or by searching the usual
// places. It then calls do with a [signingkey.Ceremony], which carries out operations on
// keys and certificates with those settings.
func (k *keyCommands) runE(do func(ctx context.Context, ceremony signingkey.Ceremony, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		open, file := signerd.OpenMachine, k.config
		if file == "" {
			open, file = signerd.FindMachine, args[0]
		}
		m, err := open(file, k.environ, cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		defer m.Close()
		ceremony := m.Ceremony(cmd.OutOrStdout())
		ceremony.KeyID = k.id
		return do(cmd.Context(), ceremony, args)
	}
}

func (k *keyCommands) defineIDFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&k.id, "key", "", "id of the key in the HSM, if the configuration does not list the certificate")
}

func (k *keyCommands) extend() *cobra.Command {
	var until, out string
	cmd := &cobra.Command{
		Use:   "extend CERTIFICATE --until DATE|never [--out FILE]",
		Short: "Extend a certificate; its fingerprint and earlier signatures stay valid",
		Long: `Have the HSM extend a certificate, even if it has already expired. The fingerprint stays the same, so the policy
does not change, and earlier signatures stay valid. If the primary key is offline, the command says how to extend it
with gpg.

A running signer loads a changed file within seconds, and puts it into all new evidence. Users need the new file before the
old one expires.`,
		Example: `  reprosign-signer key extend /etc/reprosign/certificates/stable.apt.asc --until never
  reprosign-signer key extend stable.asc --until 2041-01-01 --out stable-2.asc`,
		Args: cobra.ExactArgs(1),
		RunE: k.runE(func(ctx context.Context, ceremony signingkey.Ceremony, args []string) error {
			if until == signingkey.Never {
				return ceremony.Extend(ctx, args[0], time.Time{}, out)
			}
			end, err := time.Parse(time.DateOnly, until)
			if err != nil {
				return &daemon.UsageError{Err: fmt.Errorf("--until %q is not a date, expected YYYY-MM-DD or never", until)}
			}
			return ceremony.Extend(ctx, args[0], end, out)
		}),
	}
	cmd.Flags().StringVar(&until, "until", "", "day on which the certificate expires, at 00:00 UTC: YYYY-MM-DD, or never")
	cmd.Flags().StringVar(&out, "out", "", "new file for the result (default replace CERTIFICATE)")
	k.defineIDFlag(cmd)
	daemon.Require(cmd, "until")
	return cmd
}

func (k *keyCommands) merge() *cobra.Command {
	var m signingkey.MergeOptions
	cmd := &cobra.Command{
		Use:   "merge CERTIFICATE [FILE...] [--admin FILE]... [--out FILE]",
		Short: "Add extensions, certifications and revocations from gpg to a certificate",
		Long: `Merge updates from other files into a certificate: an extension by its offline primary key, certifications by
administrators or by another key, or a revocation. Nothing is removed, so earlier signatures stay valid. The command
refuses a result that has expired, or that would make earlier signatures invalid. It does not need the HSM.

If you pass the OpenPGP certificates of all administrators with --admin, the command says which of them have
attested the certificate with gpg --quick-sign-key, and whether they are a majority. This does not affect the exit
status.`,
		Example: `  reprosign-signer key merge /etc/reprosign/certificates/stable.asc extended.asc
  reprosign-signer key merge stable.asc by-alpha.asc by-beta.asc --admin admins.asc --out attested.asc`,
		Args: cobra.MinimumNArgs(1),
		RunE: k.runE(func(_ context.Context, ceremony signingkey.Ceremony, args []string) error {
			m.Certificate, m.Additions = args[0], args[1:]
			return ceremony.Merge(m)
		}),
	}
	cmd.Flags().StringArrayVar(&m.Admins, "admin", nil, "file with the OpenPGP certificates of one or more administrators; can be repeated")
	cmd.Flags().StringVar(&m.Out, "out", "", "new file for the result (default replace CERTIFICATE)")
	return cmd
}

func (k *keyCommands) rotate() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "rotate OLD NEW [--out DIRECTORY]",
		Short: "Have two keys certify each other and sign an announcement",
		Long: `Begin the change from one key to the next. OLD and NEW are certificates in the signer's configuration; reprosign signer add-key
creates the new one. Each key certifies the other, and both sign an announcement for your users.

The command writes old.asc, new.asc and announcement.asc, and prints the next steps. It changes neither the signer nor the
policy. If a primary key is offline, it says how to make that certification with gpg.`,
		Example: `  reprosign-signer key rotate certificates/stable.asc certificates/stable-2.asc`,
		Args:    cobra.ExactArgs(2),
		RunE: k.runE(func(ctx context.Context, ceremony signingkey.Ceremony, args []string) error {
			return ceremony.Rotate(ctx, args[0], args[1], dir)
		}),
	}
	cmd.Flags().StringVar(&dir, "out", "rotation", "directory for the three files")
	return cmd
}

func (k *keyCommands) revoke() *cobra.Command {
	var r signingkey.RevokeOptions
	var reason string
	var list bool
	cmd := &cobra.Command{
		Use:   "revoke CERTIFICATE (--reason REASON | --revocation FILE | --list) [--out FILE]",
		Short: "Write a revoked certificate, and list what its key signed",
		Long: `Write a certificate with its revocation to a new file of mode 0600, and list what the key signed: the time, the suite,
the SHA-256 and the name of each file, index and tag. The key is revoked when you give that file to the signer and to
your users. The command prints how. This cannot be undone.

The signer sends the revocation to the log, where all other signers read it. --list says whether the log has it.

  superseded, retired        signatures from before the revocation stay valid for sqv
  compromised, unspecified   all signatures are invalid

Without the HSM or the primary key, name a stored revocation certificate with --revocation. reprosign writes one to
private/revocations when it creates a key.`,
		Example: `  reprosign-signer key revoke certificates/stable.asc --reason superseded --out revoked.asc
  reprosign-signer key revoke certificates/stable.asc --revocation private/revocations/stable.asc`,
		Args: cobra.ExactArgs(1),
		RunE: k.runE(func(ctx context.Context, ceremony signingkey.Ceremony, args []string) (err error) {
			r.Certificate = args[0]
			if list {
				return ceremony.ListSigned(r.Certificate)
			}
			if r.Stored == "" {
				if r.Reason, err = parseReason(reason); err != nil {
					return &daemon.UsageError{Err: err}
				}
			}
			return ceremony.Revoke(ctx, r)
		}),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "superseded, retired, compromised or unspecified")
	reasons := cobra.FixedCompletions([]string{"superseded", "retired", "compromised", "unspecified"}, cobra.ShellCompDirectiveNoFileComp)
	_ = cmd.RegisterFlagCompletionFunc("reason", reasons) // fails only for an unknown flag or a second registration
	cmd.Flags().StringVar(&r.Stored, "revocation", "", "file with a revocation that was made before, or by gpg")
	cmd.Flags().BoolVar(&list, "list", false, "only list what the key signed, and say whether the log has its revocation")
	cmd.Flags().StringVar(&r.Out, "out", "revoked.asc", "new file for the revoked certificate")
	k.defineIDFlag(cmd)
	cmd.MarkFlagsMutuallyExclusive("reason", "revocation", "list")
	return cmd
}

func parseReason(name string) (openpgp.Reason, error) {
	for _, r := range []openpgp.Reason{openpgp.Superseded, openpgp.Retired, openpgp.Compromised, openpgp.Unspecified} {
		if r.String() == name {
			return r, nil
		}
	}
	return 0, errors.New("--reason must be superseded or retired, which keep earlier signatures valid, or compromised or unspecified, which do not")
}
