package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

// shareCommand returns the commands for sealed files. A sealed file is encrypted with a key
// that is split into shares, one for each holder, and a threshold of the shares opens it.
// The file contains each share encrypted to its holder's public key.
func (a *app) shareCommand() *cobra.Command {
	return group("share", "Decrypt, check and replace the shares of a sealed file",
		a.shareListCommand(), a.shareDecryptCommand(), a.shareCheckCommand(), a.shareExportCommand(), a.shareReplaceCommand())
}

func (a *app) shareDecryptCommand() *cobra.Command {
	var (
		key identityFlags
		out secretOutput
		to  string
	)
	cmd := &cobra.Command{
		Use:   "decrypt SEALED",
		Short: "Decrypt your share of a sealed file",
		Long: `Decrypt your share of a sealed file. Run this on your own machine, so that your private key stays there. The share is one
line of text. Give it only to the person who opens the file, and only over an encrypted connection. It stays valid until the
shares are replaced.

With --to, the share is encrypted again, so that only the machine with that key can read it. The console of the signer's image
shows such a key.

The command says which file the share opens. Compare the fingerprint with the one you were given.`,
		Example: `  reprosign share decrypt primary.sealed --identity ~/.ssh/id_ed25519 --out first.share
  reprosign share decrypt primary.sealed --identity key.txt --out -
  reprosign share decrypt var.sealed --identity key.txt --to age1... --out medium/shares/first.share`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			if err := a.checkSecretOutput(out); err != nil {
				return err
			}
			f, err := sealed.Read(args[0])
			if err != nil {
				return err
			}
			holder, line, err := key.decryptShare(ctx, f)
			if err != nil {
				return err
			}
			defer clear(line)
			a.Say("ok", describeShare(holder, f))
			if !out.cmd.Flags().Changed("to") {
				return a.writeSecret(out, line)
			}
			encrypted, err := sealed.EncryptTo(to, line)
			if err != nil {
				return failure.Usagef("--to: %w", err)
			}
			return a.writeSecret(out, encrypted)
		}),
	}
	cmd.Flags().StringVar(&to, "to", "", "public `key` of age or SSH to which the share is encrypted")
	key.define(cmd)
	out.define(cmd)
	daemon.Require(cmd, "identity")
	return cmd
}

func (a *app) shareCheckCommand() *cobra.Command {
	var (
		key   identityFlags
		share string
	)
	cmd := &cobra.Command{
		Use:   "check SEALED",
		Short: "Check that you can still decrypt your share, without showing it",
		Long: `Check that your key decrypts your share, that the share is right, and that the file's header and content are not damaged.
Nothing secret is shown or stored. Run this when you get a sealed file, and then once a year.

If your key requires a plugin of age, decrypt the share with age and pass it with --share.`,
		Example: `  reprosign share check primary.sealed --identity ~/.ssh/id_ed25519
  reprosign share export primary.sealed first | age -d -i yubikey.txt | reprosign share check primary.sealed --share -`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			f, err := sealed.Read(args[0])
			if err != nil {
				return err
			}
			var holder string
			var line []byte
			if key.file != "" {
				holder, line, err = key.decryptShare(ctx, f)
				clear(line)
			} else {
				holder, err = f.CheckShare(share)
			}
			if err == nil {
				a.PrintStep("ok", describeShare(holder, f))
			}
			return err
		}),
	}
	key.define(cmd)
	secretFileFlag(cmd, &share, "share", "`file` or pipe with a share that is decrypted already")
	cmd.MarkFlagsOneRequired("identity", "share")
	cmd.MarkFlagsMutuallyExclusive("identity", "share")
	return cmd
}

func (a *app) shareExportCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "export SEALED HOLDER",
		Short: "Print a holder's share, still encrypted, for the age program",
		Long: `Print a holder's share as an age file. It is encrypted to the holder and not secret. This is for keys that require a plugin of
age, and for holders who do not have reprosign.

Whoever can write the sealed file can put any other message for your key in the place of your share, and age decrypts that too.
So give the result to nobody until reprosign share check --share has accepted it.`,
		Example: `  (umask 077; reprosign share export primary.sealed first | age -d -i yubikey.txt >first.share)
  reprosign share check primary.sealed --share first.share`,
		Args: cobra.ExactArgs(2),
		RunE: a.runE(func(_ context.Context, args []string) error {
			f, err := sealed.Read(args[0])
			if err != nil {
				return err
			}
			encrypted, err := f.EncryptedShare(args[1])
			if err != nil {
				return err
			}
			a.Hintf("check what age decrypts with reprosign share check --share before you give it to anyone")
			// An empty file name means standard output.
			return a.writeOut("", encrypted, false)
		}),
	}
}

// describeShare returns the message that confirms holder's share of the sealed file f.
func describeShare(holder string, f *sealed.File) string {
	return "the share of " + holder + " is right for " + describeSealed(f)
}

// identityFlags holds the flags that name a holder's private key and its passphrase.
type identityFlags struct{ file, passphraseFile string }

func (k *identityFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&k.file, "identity", "i", "", "`file` of mode 0600, or pipe, with your private key of age or SSH")
	secretFileFlag(cmd, &k.passphraseFile, "passphrase-file", "`file` of mode 0600, or pipe, with the passphrase of the SSH key (default: ask at the terminal)")
}

func (k *identityFlags) read(ctx context.Context) (*sealed.PrivateKey, error) {
	return sealed.ReadPrivateKey(k.file, func() ([]byte, error) {
		// The passphrase is not new, so it is asked for only once.
		return readPassphrase(ctx, k.passphraseFile, "--passphrase-file", "Passphrase of "+k.file, false)
	})
}

func (k *identityFlags) decryptShare(ctx context.Context, f *sealed.File) (holder string, line []byte, err error) {
	key, err := k.read(ctx)
	if err != nil {
		return "", nil, err
	}
	return f.DecryptShare(key)
}

func (a *app) shareListCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "list SEALED",
		Short: "Show what a sealed file is, and who holds its shares",
		Long: `Show the label, the fingerprint, the threshold and the holders of a sealed file. No key is required. Anyone can write a file
with this label and these holders, so compare the fingerprint with the one that was printed when the shares were made.`,
		Example: `  reprosign share list primary.sealed`,
		Args:    cobra.ExactArgs(1),
		RunE: a.runE(func(_ context.Context, args []string) error {
			f, err := sealed.Read(args[0])
			if err != nil {
				return err
			}
			if output == "json" {
				return a.PrintJSON(newSealedDocument(f))
			}
			a.printSealed(f)
			return nil
		}),
	}
	console.OutputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *app) printSealed(f *sealed.File) {
	a.Printf("label:       %s", f.Label)
	a.Printf("id:          %s", f.ID)
	a.Printf("generation:  %d", f.Generation)
	a.Printf("fingerprint: %s", f.Fingerprint())
	a.Printf("threshold:   %d of %s", f.Threshold, words.Count(len(f.Holders), "holder"))
	for _, h := range f.Holders {
		for _, key := range h.Keys {
			a.Printf("holder:      %s %s", h.Name, sealed.DescribeKey(key))
		}
	}
}

// sealedDocument is the JSON output of reprosign share list.
type sealedDocument struct {
	Schema      string           `json:"schema"`
	Label       string           `json:"label"`
	ID          string           `json:"id"`
	Generation  int              `json:"generation"`
	Fingerprint string           `json:"fingerprint"`
	Threshold   int              `json:"threshold"`
	Holders     []holderDocument `json:"holders"`
}

type holderDocument struct {
	Name string   `json:"name"`
	Keys []string `json:"keys"`
}

func newSealedDocument(f *sealed.File) sealedDocument {
	doc := sealedDocument{
		Schema: "reprosign/share-list/v1", Label: f.Label, ID: f.ID, Generation: f.Generation,
		Fingerprint: f.Fingerprint(), Threshold: f.Threshold,
	}
	for _, h := range f.Holders {
		doc.Holders = append(doc.Holders, holderDocument(h))
	}
	return doc
}

func (a *app) shareReplaceCommand() *cobra.Command {
	var (
		shares  shareFlags
		holders holderFlags
	)
	cmd := &cobra.Command{
		Use:   "replace SEALED",
		Short: "Give a sealed file new shares, other holders or another threshold",
		Long: `Open a sealed file with its present shares, and replace it by one with the same content, a new key and new shares.

If --holder is given, name all holders of the new file. --holder NAME without a file keeps that holder's keys. Without --holder
the holders stay, and without --threshold the threshold stays.

Old shares do not open the new file. They still open every old copy, and the content is the same. If enough old shares may be
in the wrong hands, or someone who has seen the content has left, replace the secret itself: for the passphrases of a NetHSM
run reprosign hsm rotate.`,
		Example: `  reprosign share replace primary.sealed --holder first --holder second --holder fourth=fourth.pub
  reprosign share replace primary.sealed --threshold 3 --share first.share --share second.share`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error { return a.replaceShares(ctx, args[0], shares, holders) }),
	}
	shares.define(cmd)
	holders.define(cmd)
	return cmd
}

// replaceShares opens the sealed file at path with shares, and replaces it by a file with
// the same content, a new key and new shares. holders describes the changes to the holders
// and the threshold.
func (a *app) replaceShares(ctx context.Context, path string, shares shareFlags, holders holderFlags) error {
	if isStream(path) {
		return failure.Usagef("%s is not a regular file, so it cannot be replaced", path)
	}
	old, err := sealed.Read(path)
	if err != nil {
		return err
	}
	newGroup, err := a.holderGroup(holders, old.Group)
	if err != nil {
		return err
	}
	if dropped := slices.DeleteFunc(old.Names(), func(name string) bool { return slices.Contains(newGroup.Names(), name) }); len(dropped) > 0 {
		a.Warnf("--holder does not name %s, who will get no new share", strings.Join(dropped, ", "))
	}
	opened, err := old.Open(ctx, a.shares(shares))
	if err != nil {
		return err
	}
	defer opened.Close()
	if err := opened.Reseal(opened.Content, newGroup); err != nil {
		return err
	}
	if err := opened.Save(path); err != nil {
		return err
	}
	a.explainSealed(path, opened.File)
	a.Warnf("old copies, including copies in backups, have the same content and still open with the old shares of %s", old.Group)
	a.Hintf("delete the old copies when the holders have checked the new file; if that is not enough, replace the secret itself")
	return nil
}
