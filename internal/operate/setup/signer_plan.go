package setup

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
)

const signerUnit = "reprosign-signer.service"

// signerKeys returns the keys that each signer has for itself.
func (p Place) signerKeys() []File {
	return []File{
		{p.Private(signerName, "statement.pem"), "key of the signer", private, newKey(attest.ECDSAP256)},
		{p.Private(signerName, seedFile), "key of the signer for the bus", private, newSeed},
	}
}

// deviceFiles returns the passphrases of the device, and the certificates of its first keys.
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
	if in.Kind() == GPGAgent && in.IndexKey().Imported {
		slices.Reverse(keys) // the existing key checks the PIN before that becomes a new key's passphrase
	}
	for _, k := range keys {
		what := "OpenPGP certificate, for everybody who verifies packages"
		if k != in.FilesKey() {
			what = "OpenPGP certificate, for the clients of the repository"
		}
		files = append(files, File{in.certificateOf(k.ID), what, public, func(ctx context.Context) ([]byte, error) { return in.Certify(ctx, k) }})
	}
	if in.Kind() != NetHSM { // after the certificates, for which the device has accepted it
		files = append(files, File{in.HSMOperator(), "PIN of the device, if it needs one", private, func(context.Context) ([]byte, error) { return in.pin() }})
	}
	return files
}

// signerDirectories returns those of the signer and its device.
func (in Installation) signerDirectories() []Directory {
	list := []Directory{{in.Public("certificates"), publicDir}, {in.Private("hsm", ""), privateDir}, {in.Private(signerName, ""), privateDir}}
	if !in.System() {
		list = append(list, Directory{in.state(signerName), privateDir})
	}
	if in.HSM == SoftwareHSM {
		list = append(list, Directory{in.state(hsmName), privateDir})
	}
	return list
}

// withDevice calls create with an installation that can certify keys. The device is prepared only
// when the first certificate is needed.
func (i Installer) withDevice(in Installation, key KeyImport, create func(Installation) error) error {
	old, err := i.readKey(key)
	if err != nil {
		return err
	}
	defer old.Forget()
	var hsm HSM
	defer func() {
		if hsm != nil {
			hsm.Close()
		}
	}()
	in.Certify = func(ctx context.Context, k SigningKey) ([]byte, error) {
		if k.Imported && old == nil {
			return nil, failure.Usagef("this installation was started with --import-key; give the flag again, or --certificate if the device has the key")
		}
		if hsm == nil {
			prepared, err := i.prepareHSM(ctx, in)
			if err != nil {
				return nil, err
			}
			hsm = prepared
		}
		if k.Imported {
			if err := old.KeepSubkeys(in.certificateOf(k.ID), i.Hint); err != nil {
				return nil, err
			}
		}
		return i.provide(ctx, hsm, k, old)
	}
	return create(in)
}

// checkNoDevice refuses the flags that are for a signer if init installs none.
func (o InitOptions) checkNoDevice(a Answers) error {
	given := o.Answers
	if a.HasSigner() || given.UserID+given.HSMTrust == "" && given.KeyType == "" && !given.Shared && !o.Seal && !o.PIN && o.Import == (KeyImport{}) {
		return nil
	}
	return failure.Advise(failure.Usagef("with --hsm %s this machine has no signer, so it takes no flags for a device or a signing key", NoHSM),
		"give them to reprosign join --role signer, on the signer's machine")
}
