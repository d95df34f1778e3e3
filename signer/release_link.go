package signer

import (
	"context"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/link"
)

// links signs the files of a warrant for rebuilderd's clients, if the admins want that. A
// missing key is only a warning, so that it does not hold up the OpenPGP signatures.
func (s *Signer) links(ctx context.Context, w *releaseWarrant) ([][]byte, error) {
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
		var err error
		if signatures[i], err = link.Sign(s.linkKey, a); err != nil {
			return nil, err
		}
	}
	return signatures, nil
}
