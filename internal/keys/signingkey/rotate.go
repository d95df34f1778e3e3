package signingkey

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/words"
)

// announcement is the text that both keys sign in a rotation, the replacement of a signing
// key by its successor. Only the fingerprints and the date vary. It has no header fields,
// so no client can mistake it for an index or a Git object (docs/design/invariants.md, 14).
const announcement = `Announcement of a new signing key, %s

The OpenPGP key

%s

is being replaced by the key

%s

Both keys have signed this text. Import the new key, and keep the old one
to verify earlier signatures.
`

// Announcement returns the text that announces next as the successor of old.
func Announcement(old, next *openpgp.Certificate, now time.Time) []byte {
	name := func(c *openpgp.Certificate) string {
		if c.Fingerprint() == c.PrimaryFingerprint() {
			return "    " + c.Fingerprint()
		}
		return "    " + c.Fingerprint() + ", a subkey of\n    " + c.PrimaryFingerprint()
	}
	return fmt.Appendf(nil, announcement, date(now), name(old), name(next))
}

// rotationKey is the old or the new key of a rotation, with its certificate.
type rotationKey struct {
	Certificate

	key deviceKey
}

// Rotate has the keys of the certificates in oldFile and newFile certify each other and
// sign an announcement. It writes old.asc, new.asc and announcement.asc to dir, which it
// creates if necessary. Two subkeys of the same primary key need no certification. If a
// primary key is not in the device, it cannot certify, and Rotate prints the gpg commands
// that do so.
func (y Ceremony) Rotate(ctx context.Context, oldFile, newFile, dir string) error {
	old, err := y.openRotationKey(ctx, oldFile)
	if err != nil {
		return err
	}
	next, err := y.openRotationKey(ctx, newFile)
	if err != nil {
		return err
	}
	if old.Fingerprint() == next.Fingerprint() {
		return fmt.Errorf("%s and %s are the same key; create the next one with reprosign signer add-key", oldFile, newFile)
	}
	old.File = filepath.Join(dir, "old.asc")
	next.File = filepath.Join(dir, "new.asc")
	text := durable.File{Path: filepath.Join(dir, "announcement.asc"), Mode: public}
	if err := prepareDirectory(dir, text.Path, old.File, next.File); err != nil {
		return err
	}
	next.Published, err = y.addCertification(next, old)
	if err != nil {
		return err
	}
	old.Published, err = y.addCertification(old, next)
	if err != nil {
		return err
	}
	text.Data, err = y.signAnnouncement(old, next)
	if err != nil {
		return err
	}
	if err := write(old.asFile(public), next.asFile(public), text); err != nil {
		return err
	}
	y.notef("%s is signed by both keys. The certificates are in %s and %s.", text.Path, old.File, next.File)
	y.adviseRotation(old.Certificate, next.Certificate, text.Path)
	return nil
}

func (y Ceremony) openRotationKey(ctx context.Context, file string) (k rotationKey, err error) {
	k.Certificate, err = y.readMerged(file)
	if err != nil {
		return k, err
	}
	if err := k.checkValid(y.Now); err != nil {
		return k, err
	}
	k.key, err = y.openKey(ctx, k.Certificate)
	return k, err
}

func prepareDirectory(dir string, files ...string) error {
	const mode = 0o755
	if err := os.MkdirAll(dir, mode); err != nil {
		return fmt.Errorf("creating the directory: %w; choose another place with --out", err)
	}
	for _, file := range files {
		if err := checkNew(file); err != nil {
			return fmt.Errorf("%w for the directory, with --out", err)
		}
	}
	return nil
}

// addCertification returns subject's certificate with a certification by certifier. It
// returns the certificate unchanged if certifier's primary key is not in the device, or if
// both have the same primary key.
func (y Ceremony) addCertification(subject, certifier rotationKey) (*openpgp.Published, error) {
	if certifier.hasOfflinePrimary() || certifier.primaryFingerprint() == subject.primaryFingerprint() {
		return subject.Published, nil
	}
	return subject.AddCertification(certifier.Published.Certificate(), y.recordingKey(certifier.key, "certification"), y.Now)
}

func (y Ceremony) signAnnouncement(old, next rotationKey) ([]byte, error) {
	text := Announcement(old.Published.Certificate(), next.Published.Certificate(), y.Now)
	var signatures []byte
	for _, p := range []rotationKey{old, next} {
		signature, err := openpgp.SignText(p.Published.Certificate(), y.recordingKey(p.key, "announcement"), text, openpgp.Options{Created: y.Now})
		if err != nil {
			return nil, err
		}
		signatures = append(signatures, signature...)
	}
	return openpgp.EncodeCleartext(text, signatures)
}

func (y Ceremony) adviseRotation(old, next Certificate, announcement string) {
	for _, pair := range [][2]Certificate{{old, next}, {next, old}} {
		by := pair[0]
		subject := pair[1]
		switch {
		case by.primaryFingerprint() == subject.primaryFingerprint():
		case by.hasOfflinePrimary():
			y.notef(`The primary key %[1]s is not in the HSM, so it has not certified the other key yet. Where it is, run:
  gpg --import %[3]s
  gpg --local-user %[1]s --quick-sign-key %[2]s
  gpg --armor --export %[2]s >certified.asc
Then, here:
  reprosign-signer key merge %[3]s certified.asc`, by.primaryFingerprint(), subject.primaryFingerprint(), words.Shell(subject.File))
		default:
			y.notef("Key %s has certified key %s.", by.primaryFingerprint(), subject.primaryFingerprint())
		}
	}
	steps := rotationSteps
	if y.Policy().ApprovedUses(old.Fingerprint()) > 0 {
		steps = approvedRotationSteps
	}
	y.notef(steps, y.mergeCommand(old), y.mergeCommand(next), words.Shell(next.File), words.Shell(old.File), announcement, exportCommand)
}

// mergeCommand returns the command that merges the rotation's file c into the signer's
// certificate. Copying the file instead would drop any certifications that the signer's
// certificate has gained since the rotation.
func (y Ceremony) mergeCommand(c Certificate) string {
	k, _, _ := Find(y.Keys, c.Fingerprint()) // The rotation has opened its key, so the settings list it.
	return words.Shell("reprosign-signer", "key", "merge", k.File, c.File)
}

// rotationSteps is the format of the advice after a rotation. Its arguments are the two
// merge commands, the new and the old certificate file, the announcement's file, and the
// export command.
const rotationSteps = `Next steps (docs/operate/signing-key.md). KEY is the file with an admin's key, and REPOSITORY is each
repository whose index the old key signs.
1. Store the certificates, and have both keys sign:
  %s
  %s
  reprosign policy edit --add-certificate %s --beside %s --key KEY
  reprosign publish REPOSITORY
2. Publish both keys, the keyring package and %s:
  %s
3. When your users have the new key, and before the old one expires:
  reprosign policy edit --remove-certificate %[4]s --key KEY
  reprosign publish REPOSITORY`

// approvedRotationSteps replaces rotationSteps for a key that signs approved files or tags,
// which nobody rebuilds. It takes the same arguments.
const approvedRotationSteps = `Next steps (docs/operate/signing-key.md). KEY is the file with an admin's key.
1. Store the certificates, and add the new one to the policy. The old key still signs:
  %s
  %s
  reprosign policy edit --add-certificate %s --beside %s --key KEY
2. Publish both keys and %s:
  %s
3. When your users have the new key, and before the old one expires:
  reprosign policy edit --remove-certificate %[4]s --key KEY`
