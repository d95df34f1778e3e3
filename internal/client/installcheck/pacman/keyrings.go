package pacman

import (
	"path/filepath"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// keyringFiles matches the files that keyring packages install, one for each owner.
const keyringFiles = "/usr/share/pacman/keyrings/*.gpg"

// readKeyrings returns the keyrings of the keyring packages. The list is never complete, because pacman's own
// keyring also has the keys that the user has added by hand, and does not say who owns them.
func readKeyrings() (keyrings []installcheck.Keyring, complete bool) {
	paths, _ := filepath.Glob(keyringFiles) // the pattern is valid
	for _, path := range paths {
		certificates, err := installcheck.ReadCertificates(path)
		if err == nil {
			keyrings = append(keyrings, installcheck.Keyring{Certificates: certificates})
		}
	}
	return keyrings, false
}
