package export

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// ownRPMKeysFile is where the admins put the keys with which they have signed packages without reprosign.
const ownRPMKeysFile = "rpm-keys.asc"

// ownRPMKeys are the content of [ownRPMKeysFile]. No policy names them.
type ownRPMKeys struct {
	armored      []byte
	fingerprints []string
}

// readOwnRPMKeys refuses a copy of a known certificate that is revoked, because rpm would trust that key again.
func readOwnRPMKeys(dir string, known certificates) (ownRPMKeys, error) {
	file := filepath.Join(dir, ownRPMKeysFile)
	data, err := userfile.ReadSaved(file, openpgp.MaxKeyring)
	if errors.Is(err, fs.ErrNotExist) {
		return ownRPMKeys{}, nil
	}
	if err != nil {
		return ownRPMKeys{}, err
	}
	keys, err := parseOwnRPMKeys(bytes.TrimSpace(data))
	if err != nil {
		return ownRPMKeys{}, failure.Advise(fmt.Errorf("%s: %w", file, err), "write the file with gpg --export --armor KEY, or delete it")
	}
	for _, c := range known {
		fingerprint := c.Certificate().PrimaryFingerprint()
		if isRevoked(c) && slices.Contains(keys.fingerprints, fingerprint) {
			return ownRPMKeys{}, failure.Advise(fmt.Errorf("%s has the certificate %s, whose signing key is revoked", file, fingerprint),
				"write the file without that certificate, or delete the file")
		}
	}
	return keys, nil
}

func parseOwnRPMKeys(data []byte) (keys ownRPMKeys, err error) {
	// The content becomes public, so this check must find secret keys and any other text.
	if _, err := openpgp.SplitKeyring(data); err != nil {
		return keys, err
	}
	if !bytes.HasPrefix(data, []byte("-----BEGIN")) {
		return keys, errors.New("rpm reads only armored keys")
	}
	keys.armored = append(data, '\n')
	keys.fingerprints, err = openpgp.Fingerprints(data)
	return keys, err
}
