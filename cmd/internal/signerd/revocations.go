package signerd

import (
	"context"

	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
)

// currentKeys returns a function that reads the OpenPGP keys from the settings. While the
// settings cannot be read, the function returns the result of the last successful read, or
// the argument keys if there was none.
func currentKeys(file settingsFile, keys []signingkey.Key) func() []signingkey.Key {
	return func() []signingkey.Key {
		if s, err := file.read(); err == nil {
			keys = keyUses(s).OpenPGP
		}
		return keys
	}
}

// examineRevocations returns a finding for each certificate revocation in the signer's
// files that is not in the log yet, and so may be unknown to other signers. It uses the
// signer's copy of the log, so it works while no coordinator is reachable. It returns nil
// if that copy cannot be queried.
func (e *examiner) examineRevocations(ctx context.Context, keys []signingkey.Key) []health.Finding {
	logged, err := e.logCopy.Revocations(ctx)
	if err != nil {
		return nil // examineLog reports that the copy of the log does not respond.
	}
	var findings []health.Finding
	for _, r := range FindUnlogged(keys, signingkey.State(e.settings.State), logged) {
		findings = append(findings, health.Finding{
			Level: health.Problem, Topic: health.Certificate, Name: "revocation of " + r.Fingerprint, Advice: UnloggedAdvice,
			Text: "the revocation of certificate " + r.Fingerprint + " is not in the log yet, so other signers may still sign with its key",
		})
	}
	return findings
}
