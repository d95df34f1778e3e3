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
	// ID names the key in the signing device. UserID is the certificate's OpenPGP user id,
	// such as "Example <packages@example.org>".
	ID, UserID string
	Lifetime   time.Duration // zero means that it never expires
	// Out and Revocation are new files, for the certificate and its revocation certificate.
	Out, Revocation string
}

// Certify creates a self-signed certificate and a revocation certificate for a key in the
// device, writes both to new files, and returns the certificate's fingerprint.
func (y Ceremony) Certify(ctx context.Context, opts CertifyOptions) (string, error) {
	if filepath.Clean(opts.Out) == filepath.Clean(opts.Revocation) {
		return "", fmt.Errorf("%s cannot hold both the certificate and its revocation; name two files", opts.Out)
	}
	for _, file := range []string{opts.Out, opts.Revocation} {
		if err := checkNew(file); err != nil {
			return "", err
		}
	}
	signer, err := y.Open(ctx, opts.ID)
	if err != nil {
		return "", err
	}
	k := deviceKey{signer, opts.ID}
	c, err := openpgp.Certify(openpgp.NewCertificate{UserID: opts.UserID, Created: y.Now, Lifetime: opts.Lifetime}, y.recordingKey(k, "certificate"))
	if err != nil {
		return "", err
	}
	revocation, err := RevocationCertificate(c, y.recordingKey(k, "revocation"))
	if err != nil {
		return "", err
	}
	err = write(durable.File{Path: opts.Out, Data: c.Armor(), Mode: public}, durable.File{Path: opts.Revocation, Data: revocation, Mode: private})
	if err != nil {
		return "", err
	}
	y.notef("%s contains the certificate; add the fingerprint on standard output to the policy", opts.Out)
	y.notef("%s revokes the key if it is stolen or lost; keep it private, and store a copy elsewhere", opts.Revocation)
	return c.Fingerprint(), nil
}

// RevocationCertificate creates the revocation of c that is stored in advance, in case the
// key is stolen or lost. It states no reason, which OpenPGP treats as a compromise, so it
// invalidates all signatures of the key.
func RevocationCertificate(c *openpgp.Certificate, key crypto.Signer) ([]byte, error) {
	return openpgp.Revoke(c, key, openpgp.Revocation{Created: c.KeyCreated(), Reason: openpgp.Unspecified})
}

// CheckRevocationCertificate returns an error unless file contains a revocation of c. The
// file might be left over from an earlier key with the same ID.
func CheckRevocationCertificate(c *openpgp.Certificate, file string) error {
	parsed, err := Parse(file, c.Binary())
	if err != nil {
		return err
	}
	data, err := readAddition(file)
	if err != nil {
		return err
	}
	// The file revokes c if merging it into c yields a revoked certificate.
	if merged, err := parsed.merge(file, data); err != nil || merged.CheckNotRevoked() == nil {
		return fmt.Errorf("%s does not revoke key %s; move it away", file, c.Fingerprint())
	}
	return nil
}
