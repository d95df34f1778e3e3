package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/bus"
)

// LogRevocation implements [bus.RevocationAPI].
func (c api) LogRevocation(ctx context.Context, r bus.Revocation) *bus.Error {
	return toBusError(c.logRevocation(ctx, r))
}

// logRevocation verifies a revocation and adds it to the log, where every signer reads it.
// It accepts any sender, because only the holder of the primary key can have made the
// revocation.
func (c *Coordinator) logRevocation(ctx context.Context, r bus.Revocation) error {
	certificate, err := openpgp.ParseCertificate(r.Certificate)
	if err != nil {
		return bus.Errorf(bus.KindInvalid, "revocation: %v", err)
	}
	if _, err := certificate.RevokedKey(r.Signature); err != nil {
		return bus.Errorf(bus.KindInvalid, "%v", err)
	}
	sealed, err := attest.Revocation{Coordinator: c.key.Name(), Certificate: certificate.Binary(), Signature: r.Signature}.Seal(c.key)
	if err != nil {
		return err
	}
	logged, err := newLogEntry(sealed, c.key.VerifierKey)
	if err != nil {
		return err
	}
	err = c.store.LogRevocation(ctx, certificate, r.Signature, logged)
	if errors.Is(err, ErrExists) {
		return nil
	}
	if err != nil {
		return err
	}
	c.log.WarnContext(ctx, "revocation logged", slog.String("certificate", certificate.Fingerprint()))
	return nil
}

// revokedCertificates returns the revoked OpenPGP certificates that have signed release.
// Each is in binary form and includes its revocation.
func (c *Coordinator) revokedCertificates(ctx context.Context, release *bus.ReleaseStatus) (revoked [][]byte, err error) {
	revocations, err := c.reader.Revocations(ctx)
	if err != nil || len(revocations) == 0 {
		return nil, err
	}
	for _, fingerprint := range openPGPCertificatesOf(release) {
		data, err := c.reader.Certificate(ctx, fingerprint)
		if err != nil {
			return nil, err
		}
		certificate, err := openpgp.ParsePublished(data)
		if err != nil {
			return nil, err
		}
		certificate = certificate.WithRevocations(revocations)
		if _, isRevoked := certificate.Revocation(); isRevoked {
			revoked = append(revoked, certificate.Binary())
		}
	}
	return revoked, nil
}

func openPGPCertificatesOf(release *bus.ReleaseStatus) (fingerprints []string) {
	for _, a := range release.Artifacts {
		for _, s := range a.Signatures {
			if !attest.IsX509(s.Certificate) && !slices.Contains(fingerprints, s.Certificate) {
				fingerprints = append(fingerprints, s.Certificate)
			}
		}
	}
	return fingerprints
}
