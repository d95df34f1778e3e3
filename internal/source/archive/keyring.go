package archive

import (
	"bytes"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// KeyringFile is the name of the file beside a trust file that holds the certificates of
// the policy's archives. It need not be trusted, because the policy has their fingerprints.
// Its extension differs from that of the keyrings that users import.
const KeyringFile = "archives.keyring"

// hostKeyrings are where distributions install the certificates of archives.
var hostKeyrings = map[policy.IndexFormat][]string{
	policy.IndexApt:    {"/usr/share/keyrings/*.gpg", "/etc/apt/keyrings/*", "/etc/apt/trusted.gpg.d/*"},
	policy.IndexPacman: {"/usr/share/pacman/keyrings/archlinux.gpg", "/usr/share/keyrings/archlinux.gpg"},
}

// FindCertificates returns a keyring with the certificates of archives that it finds in
// this machine's system keyrings, or in the [KeyringFile] of one of dirs. The result is
// empty if it finds none. Copies of a certificate are merged, so that an old copy cannot
// hide a renewal or a revocation.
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
		// Skip unreadable files, as apt does.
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

// ReadKeyring returns the content of the file c.Keyring or, if that is not set, the result
// of [FindCertificates].
func (c Config) ReadKeyring() ([]byte, error) {
	if c.Keyring == "" {
		return FindCertificates(c.Archives, c.TrustDir), nil
	}
	return userfile.ReadDecoded(c.Keyring, openpgp.MaxKeyring)
}

// KeyringAdvice explains to the user how to get the certificates of an archive.
const KeyringAdvice = "put " + KeyringFile + " from the admins' reprosign trust export beside your trust file, " +
	"or install the distribution's keyring package, or pass --archive-keyring FILE"
