package setup

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

const (
	signerUnit     = "reprosign-signer.service"
	hsmBackupTimer = "reprosign-hsm-backup.timer"

	statementFile  = "statement.pem"
	revocationsDir = "revocations"
)

// signerKeys returns the keys that each signer has for itself.
func (p Place) signerKeys() []File {
	return []File{
		{p.Private(signerName, statementFile), "key of the signer", private, newKey(attest.ECDSAP256)},
		{p.Private(signerName, seedFile), "key of the signer for the bus", private, newSeed},
	}
}

// deviceFiles returns the files that init creates for the signing device, in order: its
// passphrases, and the certificates of its first keys. If in.Sealed is set, the
// administrative passphrases get no plain files.
func (in Installation) deviceFiles() []File {
	var files []File
	if in.HSM == SoftwareHSM && !in.Sealed {
		files = append(files, File{in.HSMAdmin(), "passphrase of the HSM's administrator", private, newPassphrase})
	}
	if in.Kind() == NetHSM && !in.Sealed {
		files = append(files, File{in.HSMNamespaceAdmin(), "passphrase of the HSM user who manages the signing keys", private, newPassphrase})
	}
	if in.Kind() == NetHSM {
		files = append(files, File{in.HSMOperator(), "passphrase of the signer in the HSM", private, newPassphrase})
	}
	keys := in.Keys()
	if in.Kind() == GPGAgent && slices.ContainsFunc(keys, func(k SigningKey) bool { return k.Imported }) {
		// Handle the imported key first. Using it checks the PIN, before the PIN becomes a
		// new key's passphrase. If there is a new key too, it is the key for the files,
		// which Keys lists first.
		slices.Reverse(keys)
	}
	for _, k := range keys {
		what := "OpenPGP certificate, for everybody who verifies packages"
		if k != in.FilesKey() {
			what = "OpenPGP certificate, for the clients of the repository"
		}
		files = append(files, File{in.certificateOf(k.ID), what, public, func(ctx context.Context) ([]byte, error) { return in.Certify(ctx, k) }})
	}
	if in.Kind() != NetHSM { // after the certificates, so that only a PIN that the device has accepted is stored
		files = append(files, File{in.HSMOperator(), "PIN of the device or token of the key service, if it needs one", private, func(context.Context) ([]byte, error) { return in.pin() }})
	}
	return files
}

// signerDirectories returns the directories of the signer and its device. software is true
// if the device is the software HSM.
func (p Place) signerDirectories(software bool) []Directory {
	list := []Directory{{p.certificateFile(""), publicDir}, {p.Private("hsm", ""), privateDir}, {p.Private(signerName, ""), privateDir}}
	if !p.System() {
		list = append(list, Directory{p.state(signerName), privateDir})
	}
	if software {
		list = append(list, Directory{p.state(hsmName), privateDir})
	}
	return list
}

// certifier creates the first keys of an installation. It prepares the device only when a
// key is needed.
type certifier struct {
	installer Installer
	in        Installation
	existing  *signingkey.Existing // the key to import, or nil
	hsm       HSM                  // nil until it is prepared
}

// newCertifier reads the key to import. Call close after use.
func (i Installer) newCertifier(in Installation, key KeyImport) (*certifier, error) {
	existing, err := i.readKey(key)
	return &certifier{installer: i, in: in, existing: existing}, err
}

// certify creates or imports the key k, and returns its certificate. It implements
// [Installation].Certify.
func (c *certifier) certify(ctx context.Context, k SigningKey) (certificate []byte, err error) {
	if k.Imported && c.existing == nil {
		return nil, failure.Usagef("this installation was started with --import-key; pass the flag again, or --certificate if the device has the key")
	}
	if c.hsm == nil {
		if c.hsm, err = c.installer.prepareHSM(ctx, c.in); err != nil {
			return nil, err
		}
	}
	if k.Imported {
		if err := c.existing.KeepSubkeys(c.in.certificateOf(k.ID), c.installer.Hint); err != nil {
			return nil, err
		}
	}
	return c.installer.provideKey(ctx, c.hsm, k, c.existing)
}

func (c *certifier) close() {
	if c.hsm != nil {
		c.hsm.Close()
	}
	c.existing.Forget()
}

// checkNoDevice returns an error if a installs no signer, but o has flags for a signing
// device or a signing key.
func (o InitOptions) checkNoDevice(a Answers) error {
	given := o.Answers
	if a.HasSigner() || given.UserID+given.HSMTrust == "" && given.KeyType == "" && !given.Shared && !o.Seal && !o.PIN && o.Import == (KeyImport{}) {
		return nil
	}
	return failure.Advise(failure.Usagef("with --hsm %s this machine has no signer, so it takes no flags for a device or a signing key", NoHSM),
		"pass them to reprosign join --role signer, on the signer's machine")
}
