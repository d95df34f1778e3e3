package revoked

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// fileMode lets the users of the services read what root has written. The revocations are public.
const fileMode = 0o644

// ReadCarried returns the revocations that [Carry] has stored in directory. Usually there
// are none.
func ReadCarried(directory string) ([]Revocation, error) {
	var s Search
	if err := s.AddCarried(directory); err != nil {
		return nil, err
	}
	return s.Revocations(s.Keys()), nil
}

// AddCarried adds the certificates and revocations that [Carry] has stored in directory, if
// any.
func (s *Search) AddCarried(directory string) error {
	path := filepath.Join(directory, signingkey.CarriedFile)
	data, err := userfile.ReadFile(path, openpgp.MaxPublishedFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = s.AddKeyring(data, path)
	}
	if err != nil {
		return fmt.Errorf("reading the revocations that a restore has carried over: %s: %w; copy the file from a backup", path, err)
	}
	return nil
}

// Carry adds revocations to the keyring [signingkey.CarriedFile] in directory. After an
// installation is restored from a backup, its log may lack the latest revocations of
// signing keys. The keyring carries them over, so that a revoked key does not become valid
// again.
func Carry(directory string, revocations []Revocation) error {
	if len(revocations) == 0 {
		return nil
	}
	var s Search
	if err := s.AddCarried(directory); err != nil {
		return err
	}
	for _, r := range revocations {
		s.AddCertificate(r.Certificate.Binary(), r.Source)
		s.AddSignatures(openpgp.Revocations{r.Signature}, r.Source)
	}
	var keyring []byte
	for _, r := range s.Revocations(s.Keys()) {
		c, err := openpgp.ParsePublished(r.Certificate.Binary())
		if err != nil {
			return err
		}
		keyring = append(keyring, c.WithRevocations(openpgp.Revocations{r.Signature}).Binary()...)
	}
	if len(keyring) > openpgp.MaxPublishedFile {
		return fmt.Errorf("the revoked certificates take %d bytes, at most %d allowed; give only those that the backup lacks", len(keyring), openpgp.MaxPublishedFile)
	}
	return durable.Install(filepath.Join(directory, signingkey.CarriedFile), keyring, fileMode)
}
