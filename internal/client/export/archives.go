package export

import (
	"path/filepath"

	"github.com/reprosign/reprosign/internal/source/archive"
)

// addArchives adds a keyring with the OpenPGP certificates of the policy's archives, the
// distribution repositories from which sources and build environments come. Publishers who
// run another distribution lack these certificates. It warns of each archive for which it
// finds none.
func (k *keys) addArchives(c *collection, o Options) {
	keyring := archive.FindCertificates(k.policy.Archives, o.Installation, o.Dir)
	if keyring != nil {
		c.add(archive.KeyringFile, keyring)
	}
	for _, a := range k.policy.Archives {
		if archive.Certificates(keyring, a.Keys...) == nil {
			o.Warn("no certificate of archive %s was found, so publishers need their own; install its keyring package, or put the certificates into %s",
				a.Name, filepath.Join(o.Installation, archive.KeyringFile))
		}
	}
}
