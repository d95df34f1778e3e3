package monitor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
)

// packageVerifier verifies the signatures in rpm packages during one pass over a
// repository.
type packageVerifier struct {
	*watch

	certificates map[string]*openpgp.Certificate // by fingerprint; nil if the server has no usable copy
}

// verify checks reprosign's signature in the package p, which the index lists as file. The
// error wraps errDiffers if the signer should have refused the signature. After any other
// error, the caller tries again later. verify only logs a warning if the server has no
// usable copy of the certificate, or if that copy was not valid at the signature's date.
//
// verify does not look for the signature in the log, because a package may still be served
// after a restore from a backup has lost its release.
func (v *packageVerifier) verify(ctx context.Context, file string, p *rpmfile.Scanned) error {
	fingerprint := p.Path.Certificate
	if fingerprint == "" {
		return nil // reprosign did not sign it, so the index's rules judge it by its digest
	}
	if !v.isNamedForArtifacts(fingerprint) {
		return fmt.Errorf("%w: %s is signed by %s, which no policy has named for artifacts", errDiffers, file, fingerprint)
	}
	certificate, err := v.certificate(ctx, fingerprint)
	if err != nil || certificate == nil {
		return err
	}
	err = p.VerifySignature(certificate)
	// The signer may hold a copy with a later expiry date than the server's.
	if errors.Is(err, openpgp.ErrNotValidThen) {
		v.logger.WarnContext(ctx, "signature in a package not verified", slog.String("package", file), slog.Any("reason", err))
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w: %s: %w", errDiffers, file, err)
	}
	return nil
}

// isNamedForArtifacts reports whether any policy that was in force so far has named the
// certificate for signing artifacts. Earlier policies count, because a package keeps its
// signature when the key is replaced.
func (v *packageVerifier) isNamedForArtifacts(fingerprint string) bool {
	return slices.ContainsFunc(v.auditor.follower.Policies(), func(p *policy.Version) bool {
		suites, _ := p.Uses(fingerprint)
		return suites > 0
	})
}

// certificate returns the certificate with the given fingerprint, and downloads it on first
// use. It returns nil and no error if the server has no usable copy, because that is not
// the signer's fault.
func (v *packageVerifier) certificate(ctx context.Context, fingerprint string) (*openpgp.Certificate, error) {
	if c, isKnown := v.certificates[fingerprint]; isKnown {
		return c, nil
	}
	c, err := v.downloadCertificate(ctx, fingerprint)
	// A temporary failure is returned and not cached, so that a later pass tries again.
	if errors.Is(err, ErrUnreachable) || err != nil && ctx.Err() != nil {
		return nil, err
	}
	if err != nil {
		v.logger.WarnContext(ctx, "signatures in packages not verified", slog.String("certificate", fingerprint), slog.Any("reason", err))
	}
	v.certificates[fingerprint] = c
	return c, nil
}

// findRevoked returns the path of a listed rpm package whose signing certificate is revoked
// in log, or "".
func findRevoked(log *translog.Follower, rules *policy.Index, listing *coverage.Listing) string {
	if rules.Format != policy.IndexRPM {
		return ""
	}
	for file := range listing.Files() {
		at, _ := pkgname.ParseRPMPath(file) // The reader has refused other paths.
		if at.Certificate != "" && log.Revoked(at.Certificate) {
			return file
		}
	}
	return ""
}
