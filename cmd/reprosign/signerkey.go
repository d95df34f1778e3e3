package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/oldkey"
	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/ceremony"
)

// signerPatience is how long a running signer gets to take up a certificate.
const signerPatience = 15 * time.Second

func (a *app) signerCommand() *cobra.Command {
	return group("signer", "Prepare the HSM and add signing keys, on the signer's machine", a.signerPrepareCommand(), a.signerAddKeyCommand())
}

// signerFlags say where the signer's settings are, and who may add keys to its HSM.
type signerFlags struct{ settings, passphrase string }

func (s *signerFlags) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.settings, "signer-config", "", "settings of the signer (default signer.toml beside the file of --config, or in /etc/reprosign)")
	cmd.Flags().StringVar(&s.passphrase, "namespace-passphrase", "", "file with the passphrase of the HSM's user NAMESPACE~admin (default the one of init, or ask)")
}

// signerFile returns the file with the signer's settings. It may not exist.
func (a *app) signerFile(f signerFlags) string {
	if f.settings != "" {
		return f.settings
	}
	if own, err := a.configFile(); err == nil && own != "" {
		beside := filepath.Join(filepath.Dir(own), setup.SignerFile)
		// Settings that were named belong to another installation than the system's.
		if _, err := os.Stat(beside); err == nil || a.config+a.variable(config.FileVariable) != "" {
			return beside
		}
	}
	return setup.Place{}.Public(setup.SignerFile)
}

// namespaceUsers returns the users of the signer's namespace. Passphrases that are in no file
// are asked for, twice if they are new.
func (a *app) namespaceUsers(ctx context.Context, s *setup.Signer, f signerFlags, isNew bool) (ceremony.Users, error) {
	trust, err := nethsm.ParseTrust(s.NetHSM.Trust)
	if err != nil {
		return ceremony.Users{}, failure.Advise(err, "this is nethsm.trust in the signer's settings")
	}
	operator := s.OperatorPassphrase()
	if _, err := os.Stat(operator); errors.Is(err, fs.ErrNotExist) { // it may be an encrypted credential
		operator = ""
	}
	// Now, because the time of a request would pass while a person types.
	secret, err := readPassphrase(ctx, operator, "nethsm.passphrase", "Passphrase of the HSM's user "+s.NetHSM.User, isNew)
	if err != nil {
		return ceremony.Users{}, err
	}
	if f.passphrase == "" {
		f.passphrase = s.AdminPassphrase()
	}
	return ceremony.Users{
		Operator: nethsm.Config{URL: s.NetHSM.URL, Trust: trust, User: s.NetHSM.User, Passphrase: func() (string, error) { return string(secret), nil }},
		AdminPassphrase: sync.OnceValues(func() (string, error) {
			text, err := readPassphrase(ctx, f.passphrase, "--namespace-passphrase", "Passphrase of the HSM's user "+ceremony.Namespace(s.NetHSM.User)+"~admin", isNew)
			return string(text), err
		}),
		Step: func(what string) { a.say("HSM", what) },
	}, nil
}

func (a *app) signerPrepareCommand() *cobra.Command {
	var f signerFlags
	var files hsmPassphrases
	cmd := &cobra.Command{
		Use:   "prepare",
		Short: "Make the signer's namespace and users in its NetHSM",
		Long: `Prepare the NetHSM that the signer's settings name, as reprosign init does on one machine. A new device is made
operational. Then it gets the namespace and the operator of the setting nethsm.user, which must be NAMESPACE~signer, and
the user NAMESPACE~admin, who adds keys. The operator gets the passphrase of the setting nethsm.passphrase. The others
are asked for at the terminal, unless you name files of mode 0600.

Run it again after an interruption, with the same passphrases: it continues.`,
		Example: `  reprosign signer prepare`,
		Args:    cobra.NoArgs,
		RunE:    a.do(func(ctx context.Context, _ []string) error { return a.prepareSigner(ctx, f, files) }),
	}
	f.flags(cmd)
	files.flags(cmd)
	return cmd
}

func (a *app) prepareSigner(ctx context.Context, f signerFlags, files hsmPassphrases) error {
	s, err := setup.ReadSigner(a.signerFile(f))
	if err != nil {
		return err
	}
	device := ceremony.Device{URL: s.NetHSM.URL, Namespace: ceremony.Namespace(s.NetHSM.User)}
	if device.Namespace == "" || device.OperatorName() != s.NetHSM.User {
		return failure.Usagef("nethsm.user is %q in the signer's settings; set it to NAMESPACE~signer, such as releases~signer", s.NetHSM.User)
	}
	users, err := a.namespaceUsers(ctx, s, f, true)
	if err != nil {
		return err
	}
	if _, err := users.AdminPassphrase(); err != nil {
		return err
	}
	device.Trust, device.Operator, device.NamespaceAdmin, device.Step = users.Operator.Trust, users.Operator.Passphrase, users.AdminPassphrase, users.Step
	device.Unlock, device.Administrator = files.ask(ctx)
	held, err := ceremony.Hold(ctx, device)
	if err != nil {
		return err
	}
	held.Close()
	a.hint("the HSM is ready; reprosign signer add-key makes a signing key")
	return nil
}

// newKeyFlags say how the signer gets one more key.
type newKeyFlags struct {
	signer signerFlags
	old    keyImport
	userID string
}

func (k *newKeyFlags) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&k.userID, "user-id", "", "owner of a new key, as users see it: Name <address>")
	k.old.flags(cmd)
	k.signer.flags(cmd)
	cmd.MarkFlagsMutuallyExclusive("user-id", "import-key")
}

func (a *app) signerAddKeyCommand() *cobra.Command {
	var f newKeyFlags
	cmd := &cobra.Command{
		Use:   "add-key ID (--user-id TEXT | --import-key FILE)",
		Short: "Give the signer one more signing key",
		Long: `Have the HSM make a signing key and its OpenPGP certificate, or import a key that users trust already. Then add both
to the signer's settings. A running signer takes them up by itself. It signs nothing with the key until a policy names it.

ID is the name of the key in the HSM: SUITE for the files of a suite, SUITE.INDEX for an index. The certificate is written
to certificates/ID.asc beside the settings, and its fingerprint is printed on standard output.

reprosign suite add and reprosign index add do this themselves if the signer is on their machine. Run the command again
after an interruption: it continues.`,
		Example: `  reprosign signer add-key testing --user-id 'Example testing <packages@example.org>'
  gpg --export-secret-keys FINGERPRINT | reprosign signer add-key stable.apt --import-key /dev/stdin`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			s, err := setup.ReadSigner(a.signerFile(f.signer))
			if err != nil {
				return err
			}
			old, forget, err := a.readOldKey(f.old)
			defer forget()
			if err != nil {
				return err
			}
			c, err := a.addKey(ctx, s, f.signer, setup.SigningKey{ID: args[0], UserID: f.userID}, old)
			if err != nil {
				return err
			}
			a.print("%s", c.Fingerprint())
			a.hint("the certificate is in %s; give this file to reprosign suite add or reprosign index add with --certificate", c.File)
			return nil
		}),
	}
	f.flags(cmd)
	return cmd
}

// addKey gives the signer of this machine a key: the old one, or a new one if that is nil.
func (a *app) addKey(ctx context.Context, s *setup.Signer, f signerFlags, k setup.SigningKey, old *oldkey.Key) (setup.Certificate, error) {
	if err := key.CheckID(k.ID); err != nil {
		return setup.Certificate{}, failure.New(failure.Usage, err)
	}
	imported := ""
	if k.Imported = old != nil; k.Imported {
		imported = old.Certificate().Fingerprint()
	} else if strings.TrimSpace(k.UserID) == "" {
		return setup.Certificate{}, failure.Usagef("a new key needs --user-id, such as 'Example <packages@example.org>'")
	}
	defer syscall.Umask(syscall.Umask(commonUmask)) // the signer runs as another user
	c, err := s.AddKey(ctx, k.ID, imported, func(ctx context.Context) ([]byte, error) {
		users, err := a.namespaceUsers(ctx, s, f, false)
		if err != nil {
			return nil, err
		}
		held, err := ceremony.Enter(users)
		if err != nil {
			return nil, err
		}
		defer held.Close()
		return a.provide(ctx, held, k, old)
	})
	if err != nil {
		return c, failure.Advise(err, "nothing is lost: run the command again, and it continues")
	}
	within, cancel := context.WithTimeout(ctx, signerPatience)
	defer cancel()
	switch err := s.AwaitCertificate(within, c.Fingerprint()); {
	case errors.Is(err, syscall.ECONNREFUSED):
		a.hint("the signer is not running; it reads the certificate when it starts")
	case err != nil && ctx.Err() == nil:
		a.warn("the signer has not taken up the certificate (%v); its log says why, and an older version needs a restart", err)
	}
	return c, ctx.Err()
}
