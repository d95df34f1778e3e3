package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/oldkey"
	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/signer/nethsm/ceremony"
)

// certificateLife is that of reprosign-signer certify.
const certificateLife = 2 * 365 * 24 * time.Hour

// keyImport is what flags say about a key that users trust already. Secrets are only in files.
type keyImport struct{ file, fingerprint, passphrase string }

func (k *keyImport) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&k.file, "import-key", "", "use the key that users trust already: a file of mode 0600 from gpg --export-secret-keys, or /dev/stdin")
	f.StringVar(&k.fingerprint, "fingerprint", "", "key to import, if several keys in that file can sign")
	f.StringVar(&k.passphrase, "import-passphrase", "", "file with the passphrase of that key (default: ask at the terminal)")
}

// readOldKey reads the key that is to be imported. It is nil if there is none. Call forget in any case.
func (a *app) readOldKey(k keyImport) (old *oldkey.Key, forget func(), err error) {
	if k.file == "" {
		if k.fingerprint+k.passphrase != "" {
			err = failure.Usagef("--fingerprint and --import-passphrase are for the key of --import-key, which is missing")
		}
		return nil, func() {}, err
	}
	old, err = oldkey.Read(oldkey.Source{File: k.file, Fingerprint: k.fingerprint, Passphrase: func(ctx context.Context, question string) ([]byte, error) {
		return readPassphrase(ctx, k.passphrase, "--import-passphrase", question, false)
	}})
	if err != nil {
		return nil, func() {}, err
	}
	old.Describe(a.stderr)
	return old, old.Forget, nil
}

// provide has the HSM make a key, or import the old one, and returns its certificate.
func (a *app) provide(ctx context.Context, held *ceremony.Held, k setup.SigningKey, old *oldkey.Key) (armored []byte, err error) {
	if !k.Imported {
		certificate, err := held.Certify(ctx, k.ID, k.UserID, certificateLife)
		if err != nil {
			return nil, err
		}
		return certificate.Armor(), nil
	}
	if err := held.Import(ctx, k.ID, old, false); err != nil {
		return nil, err
	}
	fmt.Fprintln(a.stderr, "The HSM signs with the imported key now. What you have to do:")
	old.Advise(a.stderr)
	return old.Certificate().Armor(), nil
}
