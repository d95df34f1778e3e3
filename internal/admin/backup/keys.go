package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"filippo.io/age"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
)

// RecipientsFile is the name of the file, beside the settings, with the recipients that are used
// if no others are named.
const RecipientsFile = "backup-recipients.txt"

// maxRecipients is the largest size of a file with recipients, in bytes.
const maxRecipients = 1 << 20

// recipients returns the age recipients that the backup is encrypted to. If o names none,
// they come from [RecipientsFile].
func (o Options) recipients(place setup.Place) ([]age.Recipient, error) {
	texts := slices.Clone(o.Recipients)
	files := o.RecipientFiles
	if o.MoveTo != "" {
		texts = append(texts, o.MoveTo)
	}
	if len(texts)+len(files) == 0 {
		files = []string{place.Public(RecipientsFile)}
		if _, err := os.Stat(files[0]); errors.Is(err, fs.ErrNotExist) {
			return nil, failure.Advise(failure.Usagef("a backup contains private keys, and requires a recipient to encrypt it to"),
				"create a key on another machine with ssh-keygen or age-keygen, and name the file of its public key with --recipients-file, or copy that file to %s", files[0])
		}
	}
	var all []age.Recipient
	for _, text := range texts {
		parsed, err := sealed.ParseRecipients(text)
		if err != nil {
			return nil, failure.Usagef("a recipient: %w", err)
		}
		all = append(all, parsed...)
	}
	for _, file := range files {
		data, err := userfile.ReadSaved(file, maxRecipients)
		if err != nil {
			return nil, failure.New(failure.Usage, err)
		}
		parsed, err := sealed.ParseRecipients(string(data))
		if err != nil {
			return nil, failure.Usagef("%s: %w", file, err)
		}
		all = append(all, parsed...)
	}
	if _, err := age.Encrypt(io.Discard, all...); err != nil { // post-quantum ones cannot be mixed with others
		return nil, failure.New(failure.Usage, err)
	}
	return all, nil
}

// readPrivateKey reads the private key of SSH, or the private keys of age, in file.
func (o RestoreOptions) readPrivateKey(file string) ([]age.Identity, error) {
	if hasRecipients(file) {
		return nil, failure.Advise(failure.Usagef("%s is a public key, which cannot decrypt", file), "pass --identity with the private key")
	}
	key, err := sealed.ReadPrivateKey(file, func() ([]byte, error) { return o.Passphrase(file) })
	if err != nil {
		return nil, failure.Advise(failure.New(failure.Usage, err), "pass --identity with the private key that ssh-keygen or age-keygen wrote")
	}
	return key.Identities(), nil
}

// hasRecipients reports whether file is a regular file that consists of public keys. It
// does not read a pipe, which could be read only once.
func hasRecipients(file string) bool {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return false
	}
	data, err := userfile.ReadSaved(file, maxRecipients)
	defer clear(data)
	if err == nil {
		_, err = sealed.ParseRecipients(string(data))
	}
	return err == nil
}

// decrypt rewinds file and returns a reader for the archive in it.
func decrypt(file *os.File, identities []age.Identity) (io.Reader, error) {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, failure.Usagef("the backup is read twice, and must be a regular file: %w", err)
	}
	archive, err := age.Decrypt(file, identities...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, failure.Advise(failure.Usagef("%s is not encrypted to this identity", file.Name()),
			"pass --identity with the private key whose public key was a recipient of the backup")
	}
	if err != nil {
		// The cause would quote the file, which may be a secret that was named by mistake.
		return nil, fmt.Errorf("%w, or the file is not a backup: it has no valid age header", errDamaged)
	}
	return archive, nil
}
