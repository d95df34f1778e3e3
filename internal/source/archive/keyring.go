package archive

import (
	"bytes"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// KeyringFile lies beside a trust file, and has the certificates of its policy's archives. Nobody
// has to trust it, because the policy has their fingerprints. Its name has a different extension
// than the keyrings that users import.
const KeyringFile = "archives.keyring"

// hostKeyrings are where distributions install the certificates of archives.
var hostKeyrings = map[policy.IndexFormat][]string{
	policy.IndexApt:    {"/usr/share/keyrings/*.gpg", "/etc/apt/keyrings/*", "/etc/apt/trusted.gpg.d/*"},
	policy.IndexPacman: {"/usr/share/pacman/keyrings/archlinux.gpg", "/usr/share/keyrings/archlinux.gpg"},
}

// FindCertificates returns a keyring with those certificates of the archives that this machine has,
// or the [KeyringFile] in one of the directories. It is empty if there are none. Copies are merged,
// so that an old one hides no renewal and no revocation.
func FindCertificates(archives []policy.Archive, dirs ...string) []byte {
	var files, fingerprints []string
	for _, a := range archives {
		fingerprints = slices.Concat(fingerprints, a.Keys, a.SnapshotKeys)
		for _, pattern := range hostKeyrings[a.Format] {
			found, _ := filepath.Glob(pattern) // the patterns are valid
			files = append(files, found...)
		}
	}
	slices.Sort(files)
	for _, dir := range dirs {
		if dir != "" {
			files = append(files, filepath.Join(dir, KeyringFile))
		}
	}
	var copies []byte
	for _, file := range slices.Compact(files) {
		// apt, too, passes over a file that it cannot read.
		if data, err := userfile.ReadFile(file, openpgp.MaxKeyring); err == nil {
			copies = append(copies, Certificates(data, fingerprints...)...)
		}
	}
	return Certificates(copies, fingerprints...)
}

// Certificates returns, in binary form, a keyring's readable certificates that have one of the fingerprints.
func Certificates(keyring []byte, fingerprints ...string) []byte {
	var found bytes.Buffer
	if k, err := openpgp.ReadKeyring(keyring, fingerprints); err != nil || k.Write(&found) != nil {
		return nil
	}
	return found.Bytes()
}

// ReadKeyring returns the content of Keyring, or else what [FindCertificates] finds.
func (c Config) ReadKeyring() ([]byte, error) {
	if c.Keyring == "" {
		return FindCertificates(c.Archives, c.TrustDir), nil
	}
	return userfile.ReadSaved(c.Keyring, openpgp.MaxKeyring)
}

// KeyringAdvice says how to get the certificates of an archive.
const KeyringAdvice = "put " + KeyringFile + " from the admins' reprosign trust export beside your trust file, " +
	"or install the distribution's keyring package, or pass --archive-keyring FILE"
