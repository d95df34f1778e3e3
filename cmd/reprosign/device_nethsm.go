package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
)

// hsmFlags holds the flags that give access to a signing device.
type hsmFlags struct {
	// These fields name the files with a NetHSM's passphrases, or with the PIN of another
	// device. If a name is empty, the secret may be read from the terminal or from the
	// sealed file.
	admin, unlock, backup, namespace, pin string

	// A NetHSM's passphrases can be sealed, which means encrypted with a key that is split
	// into shares. Each share belongs to one person, its holder, and several holders
	// together can open the sealed file. The field shares names the shares that open the
	// current file. The field holders names the holders of the next file.
	shares              shareFlags
	holders             holderFlags
	group               *sealed.Group // set once readHolders has read the holders' keys
	newSignerPassphrase bool
	quiet               bool // do not print the steps performed on a NetHSM
}

// defineFirstKeyFlags defines the flags with which init and join prepare a device and its
// first keys. The values of the flags that name an existing key are stored in existingKey.
func (f *hsmFlags) defineFirstKeyFlags(cmd *cobra.Command, answers *setup.Answers, existingKey *setup.KeyImport) {
	flags := cmd.Flags()
	flags.StringVar(&answers.UserID, "user-id", "", "owner of the signing key, as users see it: Name <address>")
	flags.StringVar(&answers.HSMTrust, "hsm-trust", "", "how to authenticate the NetHSM: sha256: and the digest of its TLS certificate")
	flags.BoolVar(&answers.Shared, "shared", false, "let one key sign both files and index; for pacman and rpm, --import-key includes this")
	keyTypeFlag(cmd, &answers.KeyType)
	f.defineDeviceFlags(cmd)
	f.holders.define(cmd)
	f.shares.define(cmd)
	secretFileFlag(cmd, &f.pin, "hsm-pin", "file with the PIN for gpg-agent or PKCS #11, or with the token for a key program (default: ask at the terminal)")
	importFlags(cmd, existingKey)
	existingKeyFlag(cmd, existingKey)
}

// readHolders reads the holders' keys into f.group, if any were given. Call it early, so
// that a mistake is detected before anything is created.
func (a *app) readHolders(f *hsmFlags) error {
	if !f.holders.given() {
		return nil
	}
	group, err := a.holderGroup(f.holders, sealed.Group{})
	f.group = &group
	return err
}

// defineDeviceFlags defines the flags for the NetHSM's admin, unlock and backup
// passphrases.
func (f *hsmFlags) defineDeviceFlags(cmd *cobra.Command) {
	f.defineAdminFlag(cmd)
	f.defineUnlockFlag(cmd)
	cmd.Flags().StringVar(&f.backup, "hsm-backup-passphrase", "", "file with the passphrase that encrypts the NetHSM's backups, unless it is sealed or generated")
}

func (f *hsmFlags) defineAdminFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.admin, "hsm-admin-passphrase", "", "file with the passphrase of the NetHSM's user admin, unless it is sealed")
}

func (f *hsmFlags) defineUnlockFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.unlock, "hsm-unlock-passphrase", "", "file with the NetHSM's unlock passphrase, unless it is sealed")
}

// defineChangeFlags defines the flags of commands that change a NetHSM.
func (f *hsmFlags) defineChangeFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.newSignerPassphrase, "new-signer-passphrase", false, "also give the signer a new passphrase in the NetHSM")
}

// netHSM implements [setup.Driver] for a NetHSM. It obtains passphrases and shares from the
// user's flags or prompts.
type netHSM struct {
	*app

	flags hsmFlags
}

// open opens the NetHSM that is configured in the signer's settings s.
func (n netHSM) open(s *setup.Signer) (*hsmadmin.Device, error) {
	f := n.flags
	return hsmadmin.Open(s, hsmadmin.Access{
		Files:  map[hsmadmin.Kind]string{hsmadmin.Admin: f.admin, hsmadmin.Unlock: f.unlock, hsmadmin.Backup: f.backup, hsmadmin.NamespaceAdmin: f.namespace},
		Shares: n.shares(f.shares), Holders: n.holders(), NewSignerPassphrase: f.newSignerPassphrase,
		Read: readPassphrase, Sealed: n.explainSealed, Step: n.step, Note: n.Notef, Hint: n.Hintf, Warn: n.Warnf,
	})
}

// holders returns a function that turns the sealed file's current holders into those that
// the flags name. It returns nil if the flags name none.
func (n netHSM) holders() func(sealed.Group) (sealed.Group, error) {
	if !n.flags.holders.given() {
		return nil
	}
	return func(old sealed.Group) (sealed.Group, error) {
		if n.flags.group != nil { // a pipe can be read only once
			return *n.flags.group, nil
		}
		return n.holderGroup(n.flags.holders, old)
	}
}

func (n netHSM) step(format string, args ...any) {
	if !n.flags.quiet {
		n.Say("HSM", fmt.Sprintf(format, args...))
	}
}

// Trust implements [setup.Driver]. If given is empty, it asks the user to confirm the
// device's TLS certificate.
func (n netHSM) Trust(ctx context.Context, url, given string) (string, error) {
	if given != "" {
		if _, err := nethsm.ParseTrust(given); err != nil {
			return "", failure.Usagef("--hsm-trust: %w", err)
		}
		return given, nil
	}
	if !n.interactive() {
		err := failure.Usagef("--hsm-trust is required to authenticate the NetHSM at %s: sha256: and the digest of its TLS certificate, which reprosign hsm pin shows", url)
		return "", failure.Advise(err, "if this is Vault or OpenBao and no NetHSM, see docs/operate/key-services.md")
	}
	trust, err := nethsm.Identify(ctx, url)
	if err != nil {
		return "", err
	}
	n.Printf("The NetHSM presents the TLS certificate %v. Compare it with the one on the device.", trust)
	same, err := confirm(ctx, "Is it the same?", "no")
	if err != nil {
		return "", err
	}
	if !same {
		return "", errors.New("the NetHSM's certificate was not confirmed; nothing was created")
	}
	return trust.String(), nil
}

// CheckID implements [setup.Driver].
func (netHSM) CheckID(id string) error { return key.CheckID(id) }

// CheckLogin implements [setup.Driver].
func (n netHSM) CheckLogin(ctx context.Context, s *setup.Signer, passphrase []byte) error {
	d, err := n.open(s)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.CheckLogin(ctx, passphrase)
}

// Prepare implements [setup.Driver].
func (n netHSM) Prepare(ctx context.Context, in setup.Installation) (setup.HSM, error) {
	d, err := n.open(in.Signer())
	if err != nil {
		return nil, err
	}
	if err := d.Prepare(ctx); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// Open implements [setup.Driver].
func (n netHSM) Open(_ context.Context, s *setup.Signer) (setup.HSM, error) {
	d, err := n.open(s)
	if err != nil {
		return nil, err
	}
	return d, nil
}
