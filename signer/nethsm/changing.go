package nethsm

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/signer/key"
)

// nextSeparator precedes the second of two passphrases.
const nextSeparator = "\nnext passphrase: "

// Changing combines the current and the next passphrase into one value, which
// [Config].Passphrase can return while an administrator changes the passphrase. The
// client uses one until the device refuses it, and then the other. So it does not matter
// when the passphrase is changed on the device, or whether that happens at all.
func Changing(current, next string) string { return current + nextSeparator + next }

// SplitChanging is the reverse of [Changing]. For a single passphrase, next is empty.
func SplitChanging(text string) (current, next string) {
	current, next, _ = strings.Cut(text, nextSeparator)
	return current, next
}

// choosePassphrase returns the passphrase to send, given text, the result of
// [Config].Passphrase. If text has two, it avoids the passphrase that the device refused
// last. If the device has refused both, they take turns, and [client.admitLogin] allows one
// try in each [loginPause].
func (c *client) choosePassphrase(text string) (string, error) {
	chosen, next := SplitChanging(text)
	if next == "" {
		return chosen, c.admitLogin(chosen)
	}
	c.mu.Lock()
	refusedLast, refusedBefore := c.refused, c.refusedBefore
	c.mu.Unlock()
	other := next
	// Start with the first passphrase, and swap the two if the device refused it last.
	if refusedLast == sha256.Sum256([]byte(chosen)) {
		chosen, other = next, chosen
	}
	// If the device has refused both, admitLogin limits the rate. It recognizes only the
	// passphrase that was refused last, which is other.
	if refusedBefore == sha256.Sum256([]byte(chosen)) {
		return chosen, c.admitLogin(other)
	}
	return chosen, nil
}

// sendWithEitherPassphrase sends a request. If the device refuses one of two passphrases, it has done nothing, so
// the request is sent again with the other.
func (c *client) sendWithEitherPassphrase(ctx context.Context, r request) (*response, error) {
	reply, err := c.sendOnce(ctx, r)
	if !errors.Is(err, key.ErrUnauthorized) {
		return reply, err
	}
	// A public request carries no credentials. A stream cannot be sent twice, because it is
	// zeroed after sending.
	if r.public || r.stream != nil {
		return reply, err
	}
	if !c.hasUntriedPassphrase() {
		return reply, err
	}
	// After a failed login, the device refuses all logins of the user for one second.
	if err := retry.Sleep(ctx, time.Second); err != nil {
		return nil, err
	}
	return c.sendOnce(ctx, r)
}

// hasUntriedPassphrase reports whether there are two passphrases, of which exactly one is
// recorded as refused.
func (c *client) hasUntriedPassphrase() bool {
	text, err := c.config.Passphrase()
	current, next := SplitChanging(text)
	c.mu.Lock()
	defer c.mu.Unlock()
	refused := func(passphrase string) bool {
		sum := sha256.Sum256([]byte(passphrase))
		return sum == c.refused || sum == c.refusedBefore
	}
	return err == nil && next != "" && refused(current) != refused(next)
}
