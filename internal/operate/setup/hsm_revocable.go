package setup

import (
	"context"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// revocable is an HSM whose new keys get a revocation certificate.
type revocable struct {
	HSM

	place Place
	hint  func(format string, args ...any)
}

// Certify implements [HSM]. The caller writes the certificate afterwards, so that no interruption
// leaves a certificate without its revocation.
func (r revocable) Certify(ctx context.Context, k SigningKey, lifetime time.Duration) (*openpgp.Certificate, error) {
	c, err := r.HSM.Certify(ctx, k, lifetime)
	if err != nil {
		return nil, err
	}
	file := r.place.Revocation(k.ID)
	plan := Plan{
		Directories: []Directory{{r.place.Public("private"), privateDir}, {filepath.Dir(file), privateDir}},
		Files: []File{{file, "revocation certificate", private, func(ctx context.Context) ([]byte, error) {
			key, err := r.Signer(ctx, k.ID, "revocation")
			if err != nil {
				return nil, err
			}
			return signingkey.RevocationCertificate(c, key)
		}}},
	}
	if _, err := plan.Make(ctx); err != nil {
		return nil, err
	}
	if err := signingkey.CheckRevocationCertificate(c, file); err != nil {
		return nil, err
	}
	r.hint("%s revokes key %s if it is stolen or lost; keep it private, and store a copy elsewhere", file, k.ID)
	return c, nil
}

// Revocation returns the file with the revocation certificate of a key that the HSM has created.
func (p Place) Revocation(id string) string { return p.Private("revocations", id+".asc") }
