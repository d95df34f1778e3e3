package signingkey

import (
	"context"
	"crypto"
	"fmt"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// CertifyOptions describes the first certificate of a key in the device.
type CertifyOptions struct {
	ID, UserID string
	Lifetime   time.Duration // zero means that it never expires
	// Out and Revocation are new files, for the certificate and its revocation certificate.
	Out, Revocation string
}

// Certify has a key sign its certificate and a revocation certificate, and returns its fingerprint.
func (y Ceremony) Certify(ctx context.Context, n CertifyOptions) (string, error) {
	if filepath.Clean(n.Out) == filepath.Clean(n.Revocation) {
		return "", fmt.Errorf("%s cannot hold both the certificate and its revocation; name two files", n.Out)
	}
	for _, file := range []string{n.Out, n.Revocation} {
		if err := checkNew(file); err != nil {
			return "", err
		}
	}
	signer, err := y.Open(ctx, n.ID)
	if err != nil {
		return "", err
	}
	k := deviceKey{signer, n.ID}
	c, err := openpgp.Certify(openpgp.NewCertificate{UserID: n.UserID, Created: y.Now, Lifetime: n.Lifetime}, y.use(k, "certificate"))
	if err != nil {
		return "", err
	}
	revocation, err := RevocationCertificate(c, y.use(k, "revocation"))
	if err != nil {
		return "", err
	}
	err = write(durable.File{Path: n.Out, Data: c.Armor(), Mode: public}, durable.File{Path: n.Revocation, Data: revocation, Mode: private})
	if err != nil {
		return "", err
	}
	y.notef("%s contains the certificate; add the fingerprint on standard output to the policy", n.Out)
	y.notef("%s revokes the key if it is stolen or lost; keep it private, and store a copy elsewhere", n.Revocation)
	return c.Fingerprint(), nil
}

// RevocationCertificate has a new key sign the revocation that is kept for the case that the key is
// stolen or lost. It gives no reason, and so invalidates all signatures.
func RevocationCertificate(c *openpgp.Certificate, key crypto.Signer) ([]byte, error) {
	return openpgp.Revoke(c, key, openpgp.Revocation{Created: c.KeyCreated(), Reason: openpgp.Unspecified})
}

// CheckRevocationCertificate returns an error unless a file revokes a certificate. It may be left
// from an earlier key with the same id.
func CheckRevocationCertificate(c *openpgp.Certificate, file string) error {
	parsed, err := Parse(file, c.Binary())
	if err != nil {
		return err
	}
	data, err := readAddition(file)
	if err != nil {
		return err
	}
	if merged, err := parsed.merge(file, data); err != nil || merged.CheckNotRevoked() == nil {
		return fmt.Errorf("%s does not revoke key %s; move it away", file, c.Fingerprint())
	}
	return nil
}
