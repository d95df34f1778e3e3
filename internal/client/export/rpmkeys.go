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

// ownRPMKeysFile is the file in the export's directory where the admins put the keys with
// which they have signed rpm packages without reprosign. The export offers them to users
// together with the policy's keys.
const ownRPMKeysFile = "rpm-keys.asc"

// ownRPMKeys is the content of [ownRPMKeysFile]. No policy needs to name these keys.
type ownRPMKeys struct {
	armored      []byte   // the certificates that are not revoked, each in a block of its own
	fingerprints []string // of these certificates
	revoked      []string // the fingerprints of the other certificates, which customers must remove
}

// readOwnRPMKeys reads [ownRPMKeysFile] in dir, and returns the zero value if it does not
// exist. It fails if the file has an unrevoked copy of a certificate that is revoked in
// known, because rpm would trust that key again.
func readOwnRPMKeys(dir string, known certificates) (ownRPMKeys, error) {
	file := filepath.Join(dir, ownRPMKeysFile)
	data, err := userfile.ReadDecoded(file, openpgp.MaxKeyring)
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

// parseOwnRPMKeys parses the content of [ownRPMKeysFile], which must begin with an armored
// block. The keys become public, so it keeps only the parsed certificates, and never the
// file's own text.
func parseOwnRPMKeys(data []byte) (ownRPMKeys, error) {
	var keys ownRPMKeys
	certificates, err := openpgp.SplitKeyring(data)
	if err != nil {
		return keys, err
	}
	if !bytes.HasPrefix(data, []byte("-----BEGIN")) {
		return keys, errors.New("it is not armored")
	}
	for i, c := range certificates {
		listed := openpgp.ListKeys(c)
		if listed == nil {
			return keys, fmt.Errorf("certificate %d has no readable primary key of version 4", i+1)
		}
		primary := listed[0]
		if primary.Revoked {
			keys.revoked = append(keys.revoked, primary.Fingerprint)
			continue
		}
		keys.fingerprints = append(keys.fingerprints, primary.Fingerprint)
		keys.armored = append(keys.armored, armorKeys(c)...)
	}
	return keys, nil
}
