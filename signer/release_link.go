package signer

import (
	"context"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/link"
)

// signLinks attests the files of a release for rebuilderd's clients, if the policy names a link key. That
// key is in a file and not in the device. Call this only after [Signer.execute] has passed the warrant.
//
// A missing key is only a warning, so that it does not hold up the OpenPGP signatures.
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
