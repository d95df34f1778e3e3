package signer

import (
	"context"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/link"
)

// signLinks signs an attestation for rebuilderd's clients for each artifact of w, if the
// policy names a link key. The result parallels w.artifacts, with nil for derived values.
// The link key is in a file and not in the device. Call signLinks only after
// [Signer.execute] has accepted the warrant.
//
// If the signer lacks the key, it logs a warning and returns nil, so that the OpenPGP
// signatures are not delayed.
func (s *Signer) signLinks(ctx context.Context, w *releaseWarrant) ([][]byte, error) {
	if w.linkKey.IsZero() {
		return nil, nil
	}
	if s.linkKey.Fingerprint() != w.linkKey.Fingerprint() {
		s.logger.WarnContext(ctx, "release gets no attestations for repro-threshold; set link_key to the key that the policy names",
			slog.Any("release", w.decision.Release), slog.Any("key", w.linkKey))
		return nil, nil
	}
	signatures := make([][]byte, len(w.artifacts))
	for i, a := range w.artifacts {
		if attest.IsDerived(a.Name) {
			continue
		}
		signature, err := link.Sign(s.linkKey, a)
		if err != nil {
			return nil, err
		}
		signatures[i] = signature
	}
	return signatures, nil
}
