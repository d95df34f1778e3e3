package gpgagent

import (
	"context"
	"fmt"
	"strings"
)

// ConfirmPIN reports whether the configured PIN is known to be right. Call it after a
// signature: a key that was already unlocked signs without the PIN, so the signature alone
// proves nothing. If the key is stored in a file and gpg-agent has not accepted the PIN
// before, ConfirmPIN makes the agent verify the PIN as the key's passphrase, bypassing its
// cache. It sends no PIN to a card. A wrong PIN is an error, as for a signature.
func (d *Device) ConfirmPIN(ctx context.Context, id string) (confirmed bool, err error) {
	if d.pinAccepted.Load() {
		return true, nil
	}
	err = d.withKeySession(ctx, id, func(ctx context.Context, s *session) error {
		r := &request{device: d, session: s, grip: strings.ToUpper(id)}
		// There is nothing to verify for a card, or without loopback mode, in which the
		// agent takes the PIN from this program.
		if err := r.prepare(ctx); err != nil || r.storage.token || !r.loopback {
			return err
		}
		_, err := r.command(ctx, "PASSWD --verify "+r.grip)
		return r.conclude(ctx, err)
	})
	if err != nil {
		return false, fmt.Errorf("gpg-agent: %w", err)
	}
	return d.pinAccepted.Load(), nil
}
