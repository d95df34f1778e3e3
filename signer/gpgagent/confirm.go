package gpgagent

import (
	"context"
	"fmt"
	"strings"
)

// ConfirmPIN reports whether the PIN is known to be right. Call it after a signature, which proves
// nothing if the key was unlocked. It has the agent check the passphrase of a key in a file, whatever
// is in its cache. A card is not asked. A wrong PIN is an error, as for a signature.
func (d *Device) ConfirmPIN(ctx context.Context, id string) (confirmed bool, err error) {
	if d.pinAccepted.Load() {
		return true, nil
	}
	err = d.withKeySession(ctx, id, func(ctx context.Context, s *session) error {
		r := &request{device: d, session: s, grip: strings.ToUpper(id)}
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
