package pacman

import (
	"path/filepath"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// keyringFiles matches the files that keyring packages install, one for each owner.
const keyringFiles = "/usr/share/pacman/keyrings/*.gpg"

// readKeyrings returns the readable keyrings that packages such as archlinux-keyring have
// installed. complete, which tells whether these are all keys that pacman accepts, is
// always false: pacman's own keyring also has the keys that the user has added by hand, and
// does not record who owns them.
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
