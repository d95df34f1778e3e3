package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/prompt"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// installer returns an installer that talks to the person, and has a driver for each kind of device.
func (a *app) installer(f hsmFlags) setup.Installer {
	i := setup.Installer{
		Driver: netHSM{a, f},
		Devices: map[setup.Kind]setup.Device{
			setup.GPGAgent: gpgAgent{a, f.pin},
			setup.PKCS11:   pkcs11Token{a, f.pin},
		},
		KeyPassphrase: func(ctx context.Context, file, question string) ([]byte, error) {
			return readPassphrase(ctx, file, "--import-passphrase", question, false)
		},
		Hint: a.hint, Warn: a.warn, Output: a.stderr,
		Created: func(files []setup.File) {
			if len(files) > 0 {
				a.print("Created %s:", words.Count(len(files), "file"))
				a.printFiles(files)
			}
		},
		KeyRead: func(k *signingkey.Existing) { k.Describe(a.stderr) },
		KeyImported: func(k *signingkey.Existing) {
			if !k.HasSecret() {
				a.hint("the device signs with key %s; whoever else can use this key can sign anything, and the log does not show it", k.Certificate().Fingerprint())
				return
			}
			fmt.Fprintln(a.stderr, "The HSM signs with the imported key now. What you have to do:")
			k.Advise(a.stderr)
		},
	}
	if a.interactive() {
		i.Ask = prompt.Line
	}
	return i
}

// importFlags defines the flags for a key that users trust already. Secrets are only in files.
func importFlags(cmd *cobra.Command, k *setup.KeyImport) {
	f := cmd.Flags()
	f.StringVar(&k.File, "import-key", "", "use the key that users trust already: a file of mode 0600 from gpg --export-secret-keys, or /dev/stdin")
	f.StringVar(&k.Fingerprint, "fingerprint", "", "key to import, if several keys in that file can sign")
	f.StringVar(&k.PassphraseFile, "import-passphrase", "", "file with the passphrase of that key (default: ask at the terminal)")
}

// heldKeyFlag defines the flag for a key that the device holds already. Call it after [importFlags].
func heldKeyFlag(cmd *cobra.Command, k *setup.KeyImport) {
	cmd.Flags().StringVar(&k.Certificate, "certificate", "", "use a key that the device holds already: a file from gpg --export, or /dev/stdin")
	cmd.MarkFlagsMutuallyExclusive("certificate", "import-key")
	cmd.MarkFlagsMutuallyExclusive("certificate", "import-passphrase")
}
