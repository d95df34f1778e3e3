package revoked

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// ErrNotOneCertificate means that [AddToFile] left a file unchanged because it cannot
// rewrite it safely.
var ErrNotOneCertificate = errors.New("cannot be read as one certificate")

// AddToFile adds each of the revocations that applies to the OpenPGP certificate at path.
// If that changes the certificate, it rewrites the file in armored form.
func AddToFile(path string, revocations []Revocation) error {
	for _, r := range revocations {
		if err := addToFile(path, r); err != nil {
			return err
		}
	}
	return nil
}

func addToFile(path string, r Revocation) error {
	data, err := userfile.ReadDecoded(path, openpgp.MaxPublishedFile)
	if err != nil {
		return fmt.Errorf("%s %w: %w", path, ErrNotOneCertificate, err)
	}
	var s Search
	if err := s.AddKeyring(data, path); err != nil {
		return fmt.Errorf("%s %w: %w", path, ErrNotOneCertificate, err)
	}
	fingerprint := r.Certificate.Fingerprint()
	// The file does not have the revoked certificate's signing key.
	if len(s.certificates[fingerprint]) == 0 {
		return nil
	}
	before, err := openpgp.ParsePublishedKey(data, fingerprint)
	if err != nil {
		return fmt.Errorf("%s %w: %w", path, ErrNotOneCertificate, err)
	}
	// Refuse a file with keys that parsing has dropped, because rewriting it would lose
	// them. s.certificates has one entry for each key in the file.
	if len(openpgp.ListKeys(before.Binary())) != len(s.certificates) {
		return fmt.Errorf("%s %w", path, ErrNotOneCertificate)
	}
	after := before.WithRevocations(openpgp.Revocations{r.Signature})
	if bytes.Equal(after.Binary(), before.Binary()) {
		return nil
	}
	return durable.Install(path, after.Armor(), fileMode)
}
