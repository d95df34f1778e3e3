package main

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// certificatesPollInterval is how often the signers are polled for certificates and
// revocations.
const certificatesPollInterval = 5 * time.Second

// certificatePublisher polls the signers for their certificates and revocations, and stores
// them for the dashboard. Certificates also arrive with signatures, but that is not enough:
// users need a key before it signs, and a revoked key signs nothing.
//
// It also adds the stored revocations to the log, because signers of earlier versions
// report their revocations without logging them.
type certificatePublisher struct {
	trust  *policy.Chain
	conn   *bus.Conn
	reader *store.Reader
	writer *store.Writer
	api    bus.RevocationAPI
}

// run polls the signers until ctx is done. It logs errors and continues.
func (p certificatePublisher) run(ctx context.Context, log *slog.Logger) error {
	for {
		p.report(ctx, log, errors.Join(p.storeRevocations(ctx), p.storeCertificates(ctx), p.logRevocations(ctx)))
		if err := retry.Sleep(ctx, certificatesPollInterval); err != nil {
			return err
		}
	}
}

func (certificatePublisher) report(ctx context.Context, log *slog.Logger, err error) {
	if err != nil && ctx.Err() == nil {
		log.WarnContext(ctx, "storing certificates and their revocations failed", slog.Any("reason", err))
	}
}

func (p certificatePublisher) storeRevocations(ctx context.Context) error {
	revocations, _ := p.conn.SignerRevocations(ctx) // the health checks report an unresponsive signer
	if len(revocations) == 0 {
		return nil
	}
	return p.writer.AddRevocations(ctx, revocations)
}

// logRevocations adds to the transparency log the stored revocations of the newest policy's
// certificates, unless they are logged already. It skips a certificate that is not stored.
func (p certificatePublisher) logRevocations(ctx context.Context) error {
	signatures, err := p.reader.Revocations(ctx)
	if err != nil || len(signatures) == 0 {
		return err
	}
	var errs []error
	for _, fingerprint := range fingerprints(&p.trust.Newest().Policy) {
		errs = append(errs, p.logRevocationsOf(ctx, fingerprint, signatures))
	}
	return errors.Join(errs...)
}

// logRevocationsOf logs those of signatures that revoke the OpenPGP certificate with the
// given fingerprint.
func (p certificatePublisher) logRevocationsOf(ctx context.Context, fingerprint string, signatures [][]byte) error {
	if attest.IsX509(fingerprint) {
		return nil
	}
	stored, err := p.reader.Certificate(ctx, fingerprint)
	if errors.Is(err, coordinator.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	published, err := openpgp.ParsePublished(stored)
	if err != nil {
		return err
	}
	certificate := published.Certificate()
	for _, signature := range signatures {
		if _, err := certificate.RevokedKey(signature); err != nil {
			continue // The signature is about another key.
		}
		if refusal := p.api.LogRevocation(ctx, bus.Revocation{Certificate: certificate.Binary(), Signature: signature}); refusal != nil {
			return refusal
		}
	}
	return nil
}

// storeCertificates fetches the newest policy's certificates from the signers, and stores
// those that are new or supersede the stored version. It skips a certificate that the
// responding signer does not have, and stops without an error if a request to the signers
// fails.
func (p certificatePublisher) storeCertificates(ctx context.Context) error {
	for _, fingerprint := range fingerprints(&p.trust.Newest().Policy) {
		offered, err := p.conn.SignerCertificate(ctx, fingerprint)
		if err != nil {
			return nil //nolint:nilerr // the examiner reports a signer that does not answer
		}
		stored, err := p.reader.Certificate(ctx, fingerprint)
		if err != nil && !errors.Is(err, coordinator.ErrNotFound) {
			return err
		}
		if supersedes(offered, stored, fingerprint) {
			if err := p.writer.ReplaceCertificate(ctx, fingerprint, stored, offered); err != nil {
				return err
			}
		}
	}
	return nil
}

// fingerprints returns the fingerprints of all certificates in a policy.
func fingerprints(p *policy.Policy) (all []string) {
	for i := range p.Suites {
		all = append(all, p.Suites[i].SecureBoot...)
		for _, c := range p.Suites[i].Certificates {
			all = append(all, c.Fingerprint)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// supersedes reports whether the certificate offered has the given fingerprint and should
// replace stored, which may be nil. A signer may offer an outdated version, for example one
// from before the expiry date was extended.
func supersedes(offered, stored []byte, fingerprint string) bool {
	if bytes.Equal(offered, stored) {
		return false
	}
	if attest.IsX509(fingerprint) {
		// The fingerprint of an X.509 certificate is the digest of all its bytes, so the
		// certificate has only one version.
		return strings.EqualFold(attest.SHA256(offered).String(), fingerprint)
	}
	next, err := openpgp.ParsePublished(offered)
	if err != nil || next.Certificate().Fingerprint() != fingerprint {
		return false
	}
	// An error means that no readable version is stored, so the offered version wins.
	earlier, err := openpgp.ParsePublished(stored)
	return err != nil || next.CheckReplaces(earlier) == nil
}
