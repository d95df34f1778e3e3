package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/prompt"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/signer/nethsm/ceremony"
)

// move is what the operator says about a key that moves into the device.
type move struct {
	secretKey, fingerprint, passphrase string // the key's file, which key in it, and the file that opens it
	file                               string // of the signer's settings
	admin, adminPassphrase             string // who may add keys to the device
	key, out                           string
}

func importCommand(environ []string) *cobra.Command {
	var m move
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
	cmd.Flags().StringVar(&m.file, "config", "", "configuration file of the signer (TOML)")
	cmd.Flags().StringVar(&m.key, "key", "", "id for the key in the HSM")
	cmd.Flags().StringVar(&m.admin, "admin", "", "administrator of the HSM, in the same namespace as the signer's operator")
	cmd.Flags().StringVar(&m.adminPassphrase, "admin-passphrase", "", "file with the administrator's passphrase")
	cmd.Flags().StringVar(&m.fingerprint, "fingerprint", "", "key to move, if several keys in the file can sign")
	cmd.Flags().StringVar(&m.passphrase, "passphrase", "", "file with the passphrase of the secret key")
	cmd.Flags().StringVar(&m.out, "out", "", "file for the certificate")
	program.Require(cmd, "config", "key", "admin", "out")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		m.secretKey = arguments[0]
		return m.run(cmd.Context(), environ, cmd.OutOrStdout(), cmd.ErrOrStderr())
	}
	return cmd
}

func (m move) run(ctx context.Context, environ []string, stdout, stderr io.Writer) error {
	here, err := openMachine(m.file, environ, stderr)
	if err != nil {
		return err
	}
	s := here.settings
	if s.NetHSM.URL == "" {
		return errors.New("no NetHSM is configured: set nethsm.url; a software key would be one more copy")
	}
	c, err := netHSMDevice(s.NetHSM).config(slog.New(slog.NewTextHandler(stderr, nil)))
	if err != nil {
		return err
	}
	old, err := signingkey.ReadExisting(signingkey.ExistingSource{File: m.secretKey, Fingerprint: m.fingerprint, Passphrase: func(ctx context.Context, question string) ([]byte, error) {
		return readPassphrase(ctx, m.passphrase, "passphrase", question)
	}})
	if err != nil {
		return err
	}
	defer old.Forget()
	if err := keyUses(s).CheckOpenPGP(m.key, old.Certificate().SigningKey()); err != nil {
		return err
	}
	written, err := m.isWritten(old.Certificate())
	if err != nil {
		return err
	}
	old.Describe(stderr)
	held, err := ceremony.Enter(ceremony.Users{Operator: c, Admin: m.admin, Record: here.ceremony(stdout).Record, AdminPassphrase: func() (string, error) {
		text, err := readPassphrase(ctx, m.adminPassphrase, "admin-passphrase", "Passphrase of "+m.admin+" on the device")
		return loginOf(text), err
	}})
	if err != nil {
		return err
	}
	defer held.Close()
	if err := held.Import(ctx, m.key, old, written); err != nil {
		return err
	}
	if err := old.KeepSubkeys(m.out, func(format string, args ...any) { fmt.Fprintf(stderr, format+"\n", args...) }); err != nil {
		return err
	}
	if !written { // the file comes last: where it is, the device has been seen to sign
		const mode = 0o644
		if err := durable.Install(m.out, old.Certificate().Armor(), mode); err != nil {
			return fmt.Errorf("the key is imported, but writing the certificate failed; run the command again: %w", err)
		}
	}
	fmt.Fprintf(stderr, `The device signs with this key, and %s contains its certificate. What you have to do now:
- Add a table [[certificate]] with this file and key = %q to the signer's settings, and the fingerprint on standard output to the policy.
`, m.out, m.key)
	old.Advise(stderr)
	_, err = fmt.Fprintln(stdout, old.Certificate().Fingerprint())
	return err
}

// isWritten reports whether the certificate is in its file. Another content is an error.
func (m move) isWritten(c *openpgp.Certificate) (bool, error) {
	found, err := os.ReadFile(m.out)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("looking for an earlier import: %w", err)
	case !bytes.Equal(found, c.Armor()):
		return false, fmt.Errorf("%s exists already, is not this key's certificate as it is now, and is not replaced: name another file", m.out)
	}
	return true, nil
}

// readPassphrase reads a passphrase from a file, or asks for it on the terminal,
// which need not be standard input: the key may come from there.
func readPassphrase(ctx context.Context, file, flag, question string) ([]byte, error) {
	if file != "" {
		if err := config.CheckSecretFlag(flag, file); err != nil {
			return nil, err
		}
		return config.ReadPassphraseFile(file)
	}
	text, err := prompt.Secret(ctx, question)
	if errors.Is(err, prompt.ErrNoTerminal) {
		return nil, fmt.Errorf("no terminal to ask for a passphrase, and no file named with --passphrase or --admin-passphrase: %w", err)
	}
	return text, err
}
