package signerd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// Import holds the operator's options for importing an existing OpenPGP key into a NetHSM.
type Import struct {
	SecretKey, Fingerprint, Passphrase string // key file, which key in it, and passphrase file
	Settings                           string // the signer's settings file
	Admin, AdminPassphrase             string // device user who may add keys, and passphrase file
	Key, Out                           string // key id in the device, and output file for the certificate
}

// Run imports the key, writes its certificate to i.Out, and prints its fingerprint. If it
// is interrupted, running it again completes the import.
func (i Import) Run(ctx context.Context, environ []string, stdout, stderr io.Writer) error {
	m, err := OpenMachine(i.Settings, environ, stderr)
	if err != nil {
		return err
	}
	s := m.settings
	if s.NetHSM.URL == "" {
		return errors.New("no NetHSM is configured: set nethsm.url; importing into a software device would only make another copy of the key")
	}
	operatorConfig, err := netHSMDevice(s.NetHSM).config(slog.New(slog.NewTextHandler(stderr, nil)))
	if err != nil {
		return err
	}
	existing, err := signingkey.ReadExisting(signingkey.ExistingSource{File: i.SecretKey, Fingerprint: i.Fingerprint, Passphrase: func(ctx context.Context, question string) ([]byte, error) {
		return readPassphrase(ctx, i.Passphrase, "passphrase", question)
	}})
	if err != nil {
		return err
	}
	defer existing.Forget()

	// Check the key and the output file before the device is changed.
	if err := keyUses(s).CheckOpenPGP(i.Key, existing.Certificate().SigningKey()); err != nil {
		return err
	}
	written, err := i.isWritten(existing.Certificate())
	if err != nil {
		return err
	}
	existing.Describe(stderr)
	session, err := nethsm.Enter(nethsm.Users{Operator: operatorConfig, Admin: i.Admin, Record: m.Ceremony(stdout).Record, AdminPassphrase: func() (string, error) {
		text, err := readPassphrase(ctx, i.AdminPassphrase, "admin-passphrase", "Passphrase of "+i.Admin+" on the device")
		return parsePassphrase(text), err
	}})
	if err != nil {
		return err
	}
	defer session.Close()
	// If the certificate file exists (written), an earlier run has made the test signature.
	// Import then skips it, provided that the device still has the key.
	if err := session.Import(ctx, i.Key, existing, written); err != nil {
		return err
	}
	if err := existing.KeepSubkeys(i.Out, func(format string, args ...any) { fmt.Fprintf(stderr, format+"\n", args...) }); err != nil {
		return err
	}
	if !written { // written last, so that its existence proves that the device has signed
		const mode = 0o644
		if err := durable.Install(i.Out, existing.Certificate().Armor(), mode); err != nil {
			return fmt.Errorf("the key is imported, but writing the certificate failed; run the command again: %w", err)
		}
	}
	fmt.Fprintf(stderr, `The device signs with this key, and %s contains its certificate. What you have to do now:
- Add a table [[certificate]] with this file and key = %q to the signer's configuration, and the fingerprint on standard output to the policy.
`, i.Out, i.Key)
	existing.Advise(stderr)
	_, err = fmt.Fprintln(stdout, existing.Certificate().Fingerprint())
	return err
}

// isWritten reports whether i.Out already contains c. It returns an error if the file has
// other content.
func (i Import) isWritten(c *openpgp.Certificate) (bool, error) {
	found, err := os.ReadFile(i.Out)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("looking for an earlier import: %w", err)
	case !bytes.Equal(found, c.Armor()):
		return false, fmt.Errorf("%s exists already, is not this key's current certificate, and is not replaced: name another file", i.Out)
	}
	return true, nil
}

// readPassphrase reads a passphrase from file, the value of the named flag. If file is
// empty, it prompts with question on the terminal. It does not use standard input, which
// may carry the key.
func readPassphrase(ctx context.Context, file, flag, question string) ([]byte, error) {
	if file != "" {
		if err := config.CheckSecretFlag(flag, file); err != nil {
			return nil, err
		}
		return config.ReadPassphraseFile(file)
	}
	text, err := input.AskSecret(ctx, question)
	if errors.Is(err, input.ErrNoTerminal) {
		return nil, fmt.Errorf("no terminal to ask for a passphrase, and no file named with --passphrase or --admin-passphrase: %w", err)
	}
	return text, err
}
