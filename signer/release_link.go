package signer

import (
	"context"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/link"
)

// signLinks signs an in-toto link for each artifact of w, the verified request. A link is
// the attestation that clients of rebuilderd, another rebuilder system, check. The result
// has one element for each of w.artifacts, which is nil for a derived value such as an rpm
// header. The link key is in a file and not in the device. Call signLinks only after
// [Signer.execute] has accepted w.
//
// signLinks returns nil unless the release's policy and the newest policy name the same
// link key. If the signer lacks that key, it logs a warning and returns nil, so that the
// OpenPGP signatures are not delayed.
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
